//! The page `channels`.

use super::Route;

pub(super) const ROUTES: &[Route] = routes![];
