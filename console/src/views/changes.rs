//! The page `changes`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
