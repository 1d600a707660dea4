//! The page `receive`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
