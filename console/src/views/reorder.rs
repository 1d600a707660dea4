//! The page `reorder`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
