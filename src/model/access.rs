//! Tokens.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{OpenEnum, named_enum};

/// The token of a request.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct TokenDetails {
    /// The name under which its changes are booked.
    pub name: String,
    /// `read`, `write` and `admin`, as far as it has them.
    #[schema(value_type = Vec<String>)]
    pub scopes: Vec<OpenEnum<TokenScope>>,
}

named_enum! { TokenScope { Read = "read", Write = "write", Admin = "admin" } }
