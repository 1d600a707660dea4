//! The envelope in which SNS sends a message, and the parts of it that are signed.

use std::borrow::Cow;

use serde::Deserialize;

use super::url;

/// The greatest length of an envelope. An SNS message has at most 256 KiB, and JSON may write one byte as six.
pub(super) const ENVELOPE_LEN_MAX: usize = 2 << 20;

/// An envelope. `UnsubscribeURL` is not read, because it is not signed.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Envelope<'a> {
    /// `Notification`, `SubscriptionConfirmation` or `UnsubscribeConfirmation`.
    #[serde(borrow, rename = "Type")]
    pub kind: Cow<'a, str>,
    /// The message's id, which is the same in retries.
    #[serde(borrow)]
    pub message_id: Cow<'a, str>,
    #[serde(borrow)]
    pub topic_arn: Cow<'a, str>,
    /// The published message.
    #[serde(borrow)]
    pub message: Cow<'a, str>,
    /// The time of publication, in RFC 3339.
    #[serde(borrow)]
    pub timestamp: Cow<'a, str>,
    pub(super) subject: Option<Cow<'a, str>>,
    pub(super) token: Option<Cow<'a, str>>,
    #[serde(rename = "SubscribeURL")]
    pub(super) subscribe_url: Option<Cow<'a, str>>,
    #[serde(borrow)]
    pub(super) signature_version: Cow<'a, str>,
    #[serde(borrow)]
    pub(super) signature: Cow<'a, str>,
    #[serde(borrow, rename = "SigningCertURL")]
    pub(super) signing_cert_url: Cow<'a, str>,
}

/// Parses an envelope. A duplicate field is an error. The envelope is authentic only if the bytes are those of a
/// [`Verified`](crate::Verified) of the SNS scheme.
pub fn envelope(bytes: &[u8]) -> Result<Envelope<'_>, String> {
    if bytes.len() > ENVELOPE_LEN_MAX {
        return Err(format!("an envelope is longer than {ENVELOPE_LEN_MAX} bytes"));
    }
    crate::json::read(bytes)
}

/// The URL that confirms a subscription when it is fetched. Returned only if the message asks for a confirmation and
/// the URL does nothing else. Never returned for `UnsubscribeConfirmation`, whose `SubscribeURL` would subscribe
/// again.
#[must_use]
pub fn subscribe_url<'e>(envelope: &'e Envelope<'_>) -> Option<&'e str> {
    let url = envelope.subscribe_url.as_deref()?;
    let is_confirmation = envelope.kind == "SubscriptionConfirmation";
    (is_confirmation && url::confirms(url, envelope.region()?)).then_some(url)
}

impl Envelope<'_> {
    /// The region of the topic: `arn:aws:sns:<region>:<account>:<name>`.
    pub(super) fn region(&self) -> Option<&str> {
        self.topic_arn.split(':').nth(3)
    }

    /// The signed text: names and values of certain fields in this order, each on a line of its own. Only the value
    /// of `Message` may contain line ends. In other fields they could shift the border between two fields.
    ///
    /// Source: the developer guide of SNS, "Verifying the signatures of Amazon SNS messages". Its
    /// JavaScript validator leaves `Token` out for `UnsubscribeConfirmation`; the guide does not.
    pub(super) fn signed_text(&self) -> Option<String> {
        let mut fields = vec![("Message", &*self.message), ("MessageId", &*self.message_id)];
        match &*self.kind {
            "Notification" => {
                fields.extend(self.subject.as_deref().map(|subject| ("Subject", subject)));
                fields.push(("Timestamp", &*self.timestamp));
            }
            "SubscriptionConfirmation" | "UnsubscribeConfirmation" => {
                fields.push(("SubscribeURL", self.subscribe_url.as_deref()?));
                fields.push(("Timestamp", &*self.timestamp));
                fields.push(("Token", self.token.as_deref()?));
            }
            _ => return None,
        }
        fields.extend([("TopicArn", &*self.topic_arn), ("Type", &*self.kind)]);
        let (message, others) = fields.split_first()?;
        if others.iter().any(|(_, value)| value.contains('\n')) {
            return None;
        }
        let lines = [message].into_iter().chain(others);
        Some(lines.flat_map(|(name, value)| [*name, "\n", *value, "\n"]).collect())
    }
}
