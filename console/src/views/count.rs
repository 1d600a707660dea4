//! The page `count`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
