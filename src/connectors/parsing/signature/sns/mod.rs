//! The signature of Amazon SNS: a JSON envelope that is signed with the key of a certificate, which it names.
//!
//! Source: the developer guide of SNS, "Verifying the signatures of Amazon SNS messages"; the
//! validators that Amazon publishes for JavaScript and PHP.

mod certificates;
mod envelope;
mod url;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::signature::{
    RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY as RSA_SHA1,
    RSA_PKCS1_2048_8192_SHA256 as RSA_SHA256, RsaParameters, UnparsedPublicKey,
};

use super::claim::header;
use super::{BadSignature, SignedRequest};

pub use certificates::{SnsCertificates, SnsKey};
pub use envelope::{Envelope, envelope, subscribe_url};

/// The most milliseconds that the clock of SNS may be ahead of ours.
const FUTURE_MS: u64 = 15 * 60 * 1000;

/// Which SNS messages are accepted.
#[derive(Clone, Debug)]
pub struct SnsRules {
    topics: Vec<String>,
    age_ms_max: u64,
    version_1: bool,
}

impl SnsRules {
    /// Accepts messages of these topics up to this age. Anyone with an Amazon account can send authentic messages
    /// from a topic, so all other topics are refused. `version_1` also accepts signatures with SHA-1, which a topic
    /// uses unless it is configured otherwise.
    pub(super) fn new<S: AsRef<str>>(
        topics: &[S],
        age_ms_max: u64,
        version_1: bool,
    ) -> Result<Self, String> {
        let topic = |arn: &S| match arn.as_ref().split(':').collect::<Vec<_>>()[..] {
            ["arn", _, "sns", region, account, name] if ![region, account, name].contains(&"") => {
                Ok(arn.as_ref().to_string())
            }
            _ => Err(format!("{:?} is no ARN of a topic of SNS", arn.as_ref())),
        };
        let topics: Vec<String> = topics.iter().map(topic).collect::<Result<_, _>>()?;
        if topics.is_empty() {
            return Err("name the topics whose messages are accepted".into());
        }
        Ok(Self { topics, age_ms_max, version_1 })
    }

    /// The URL of the certificate that the message claims to be signed with. Messages that can be refused without the
    /// certificate are refused before it is fetched.
    pub(super) fn certificate_url(
        &self,
        request: &SignedRequest<'_>,
    ) -> Result<String, BadSignature> {
        self.checked(request).map(|(_, url)| url)
    }

    pub(super) fn verify(
        &self,
        key: &SnsKey,
        request: &SignedRequest<'_>,
    ) -> Result<(), BadSignature> {
        let (envelope, _) = self.checked(request)?;
        let algorithm = self.algorithm(&envelope)?;
        let text = envelope.signed_text().ok_or(BadSignature)?;
        let signature = STANDARD.decode(envelope.signature.as_bytes()).map_err(|_| BadSignature)?;
        let key = UnparsedPublicKey::new(algorithm, key.rsa());
        key.verify(text.as_bytes(), &signature).map_err(|_| BadSignature)
    }

    /// The algorithm of a signature version, if that version is accepted.
    fn algorithm(&self, envelope: &Envelope<'_>) -> Result<&'static RsaParameters, BadSignature> {
        match &*envelope.signature_version {
            "1" if self.version_1 => Ok(&RSA_SHA1),
            "2" => Ok(&RSA_SHA256),
            _ => Err(BadSignature),
        }
    }

    /// The envelope and the URL of its certificate, if everything except the signature is correct.
    fn checked<'a>(
        &self,
        request: &SignedRequest<'a>,
    ) -> Result<(Envelope<'a>, String), BadSignature> {
        let envelope = envelope(request.body).map_err(|_| BadSignature)?;
        // This header is not signed. It may be missing, but may not contradict the envelope.
        let named = "x-amz-sns-message-type";
        if request.headers.contains_key(named)
            && header(request.headers, &[named])? != envelope.kind.as_bytes()
        {
            return Err(BadSignature);
        }
        let is_known = self.topics.iter().any(|topic| *topic == envelope.topic_arn);
        self.algorithm(&envelope)?;
        let at_ms = crate::time::rfc3339(&envelope.timestamp).map_err(|_| BadSignature)?;
        let age = request.now_ms.saturating_sub(at_ms);
        let ahead = at_ms.saturating_sub(request.now_ms);
        if !is_known || age > self.age_ms_max || ahead > FUTURE_MS {
            return Err(BadSignature);
        }
        let region = envelope.region().ok_or(BadSignature)?;
        let url =
            url::signing_certificate(&envelope.signing_cert_url, region).ok_or(BadSignature)?;
        Ok((envelope, url))
    }
}
