//! Tokens.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The token of a request.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct TokenDetails {
    /// The name under which its changes are booked.
    pub name: String,
    /// `read`, `write` and `admin`, as far as it has them.
    pub scopes: Vec<String>,
}
