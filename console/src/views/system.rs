//! The page `system`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
