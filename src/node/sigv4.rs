//! Signature Version 4, which authenticates requests to Amazon's services and compatible ones.

use std::time::{Duration, UNIX_EPOCH};

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{SignableBody, SignableRequest, SigningSettings, sign};
use aws_sigv4::sign::v4;

use connectors::api::ApiCall;

/// Signs requests to one service.
pub(crate) struct Signer {
    pub(crate) credentials: Credentials,
    pub(crate) region: String,
    pub(crate) service: &'static str,
    /// How the service expects paths and bodies to be signed.
    pub(crate) settings: fn() -> SigningSettings,
}

/// The parts of a request that its signature covers.
pub(crate) struct RequestToSign<'a> {
    pub(crate) method: &'a str,
    pub(crate) url: &'a str,
    pub(crate) headers: &'a [(&'a str, &'a str)],
    pub(crate) body: &'a [u8],
}

impl Signer {
    /// Adds the signature's headers to a call.
    pub(crate) fn sign(
        &self,
        call: ApiCall,
        request: &RequestToSign<'_>,
        now_ms: u64,
    ) -> Result<ApiCall, String> {
        let identity = self.credentials.clone().into();
        let params = v4::SigningParams::builder()
            .identity(&identity)
            .region(&self.region)
            .name(self.service)
            .time(UNIX_EPOCH + Duration::from_millis(now_ms))
            .settings((self.settings)())
            .build()
            .map_err(|error| error.to_string())?
            .into();
        let headers = request.headers.iter().copied();
        let body = SignableBody::Bytes(request.body);
        let signable = SignableRequest::new(request.method, request.url, headers, body);
        let signature = sign(signable.map_err(|error| error.to_string())?, &params);
        let (instructions, _) = signature.map_err(|error| error.to_string())?.into_parts();
        let add = |call: ApiCall, (name, value): (&str, &str)| call.header(name, value);
        Ok(instructions.headers().fold(call, add))
    }
}
