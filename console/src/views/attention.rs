//! The page `attention`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
