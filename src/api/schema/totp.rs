//! Two-step sign-in with an authenticator app.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The two-step sign-in of a person.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct TotpStatus {
    pub enabled: bool,
    pub recovery_codes_left: usize,
}

/// A new secret for an authenticator app.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct TotpSetup {
    /// The secret in base32.
    pub secret: String,
    /// The content of a QR code for the app.
    pub uri: String,
}

/// A request to turn on two-step sign-in.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TotpActivation {
    /// The person's password.
    pub password: String,
    /// The secret that the app was given.
    pub secret: String,
    /// The code that the app shows now.
    pub code: String,
}

/// A request to turn off two-step sign-in.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TotpRemoval {
    /// The person's password.
    pub password: String,
}

/// Codes that each replace the app once. They are shown only here.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct RecoveryCodes {
    pub recovery_codes: Vec<String>,
}
