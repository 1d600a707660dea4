//! The page `orders`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
