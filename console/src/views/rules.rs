//! The page `rules`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
