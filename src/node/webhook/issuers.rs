//! The issuers of the public keys that some channels sign with: a channel's API, and the hosts of SNS. Their keys are cached
//! in keyrings.
//!
//! Only URLs and ids that `parsing::signature::wanted` allowed are fetched, and no redirect is followed.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use parsing::signature::{Key, MissingKey, SnsCertificates};

use crate::webhook::keyring::{Fetch, KeyLookup, KeyNames, Keyring, KeyringLimits};
use config::ChannelConfig;
use connectors::api::{ApiCall, ChannelApi};
use connectors::kind::KeyIssuer;
use runtime::clock;

/// How long SNS's certificates are used before they are fetched again.
const SNS_LIFE: Duration = Duration::from_secs(24 * 3600);
/// Most bytes of a certificate, or of a chain of them.
const FILE_BYTES_MAX: usize = 64 << 10;

/// All issuers of keys.
pub struct Issuers {
    /// By channel, because an application requests keys under its own name.
    channels: BTreeMap<String, Keyring<Key, Box<dyn KeyIssuer>>>,
    sns: Keyring<Key, SnsHosts>,
}

impl Issuers {
    /// Creates the issuers that these channels need. `dir` holds the names of their keys.
    #[must_use]
    pub fn new(channels: &[ChannelConfig], dir: &Path) -> Self {
        let names = |whose: &str| KeyNames::open(dir.join(format!("keys-{whose}")));
        let keyring = |channel: &ChannelConfig| {
            let issuer = channel.kind.webhooks.issuer?(channel.api.as_ref()?)?;
            let limits = KeyringLimits::living(issuer.key_life());
            let names = names(&format!("{}-{}", channel.kind, channel.name));
            Some((channel.name.clone(), Keyring::new(issuer, limits, names)))
        };
        let sns = Keyring::new(SnsHosts, KeyringLimits::living(SNS_LIFE), names("sns"));
        Self { channels: channels.iter().filter_map(keyring).collect(), sns }
    }

    /// The key that a request to this channel names.
    pub async fn find(&self, channel: &str, missing_key: &MissingKey) -> KeyLookup<Key> {
        match missing_key {
            MissingKey::Issued(id) => match self.channels.get(channel) {
                Some(keyring) => keyring.get(id).await,
                None => KeyLookup::Unavailable,
            },
            MissingKey::Sns(url) => self.sns.get(url).await,
        }
    }

    /// Confirms a subscription by a request to this URL, which was checked to be one of SNS.
    pub async fn confirm(&self, url: &str) -> Result<(), String> {
        let (at, query) = url.split_once('?').ok_or("the URL asks for nothing")?;
        let call = ApiCall::get("/").ready_query(query);
        let fetched = file(ChannelApi::new(at)?, call).await?;
        fetched.map(|_| ()).ok_or_else(|| "SNS does not know the subscription any more".into())
    }
}

impl Fetch<Key> for Box<dyn KeyIssuer> {
    async fn fetch(&self, id: &str) -> Result<Option<Key>, String> {
        self.key(id).await
    }
}

/// The hosts of SNS, which serve its signing certificates.
struct SnsHosts;

impl Fetch<Key> for SnsHosts {
    /// Fetches a certificate that leads to a root that browsers trust. AWS serves only the leaf, so the intermediate
    /// certificate may have to be fetched too, from Amazon's own authority.
    async fn fetch(&self, url: &str) -> Result<Option<Key>, String> {
        let Some(pem) = file(ChannelApi::new(url)?, ApiCall::get("")).await? else {
            return Ok(None);
        };
        let certificates = SnsCertificates::parse(&pem)?;
        let roots = webpki_roots::TLS_SERVER_ROOTS;
        let now = clock::now_ms();
        if certificates.check(&[], roots, now).is_err() {
            let above = certificates.issuer_url().ok_or("the certificate names no issuer")?;
            // Authorities serve theirs by plain HTTP, and a root vouches for it. An attacker in between can only
            // withhold it.
            let above = file(ChannelApi::unchecked(above), ApiCall::get("")).await?;
            let above = above.ok_or("the issuer's certificate is gone")?;
            certificates.check(&[above.to_vec().into()], roots, now)?;
        }
        Ok(Some(Key::Sns(certificates.key())))
    }
}

/// Fetches a small file; `None` if its host says that there is none. The error gives the reason why that is unknown.
async fn file(api: ChannelApi, call: ApiCall) -> Result<Option<Bytes>, String> {
    let response =
        api.bounded(FILE_BYTES_MAX).send(call).await.map_err(|error| error.to_string())?;
    match response.status.as_u16() {
        // 403 is not among these: S3 may answer it for a missing file and for a fault of its own, which must not
        // discard a cached key.
        404 | 410 => Ok(None),
        _ => response.success().map(Some).map_err(|error| error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

    use super::*;
    use marketplace::fake::Fake;

    async fn small_file(fake: &Fake) -> Result<Option<Bytes>, String> {
        file(ChannelApi::new(&format!("{}/a.pem", fake.url))?, ApiCall::get("")).await
    }

    /// An endless certificate would fill the memory. One behind a redirect would come from a host that was not checked.
    #[tokio::test]
    async fn a_certificate_is_small_and_where_it_was_named() {
        let there = Fake::always(200, "pem").await;
        assert_eq!(small_file(&there).await.unwrap().unwrap(), "pem");
        assert_eq!(there.asked()[0].target, "/a.pem");
        let long: &'static str = Box::leak("x".repeat(FILE_BYTES_MAX + 1).into_boxed_str());
        assert!(small_file(&Fake::always(200, long).await).await.is_err());
        assert_eq!(small_file(&Fake::always(404, "").await).await.unwrap(), None);
        assert!(small_file(&Fake::always(403, "").await).await.is_err());
        assert!(small_file(&Fake::always(302, "").await).await.is_err());
        assert!(small_file(&Fake::always(500, "").await).await.is_err());
    }

    /// An attacker on the way can replace a certificate that comes by plain HTTP.
    #[tokio::test]
    async fn a_signing_certificate_comes_by_https_alone() {
        let reason = SnsHosts.fetch("http://sns.eu-west-1.amazonaws.com/a.pem").await.unwrap_err();
        assert!(reason.contains("https://"), "{reason}");
    }

    /// If the token of a subscription is lost on the way, it is never confirmed, and nothing is delivered.
    #[tokio::test]
    async fn a_subscription_is_confirmed_by_the_whole_url() {
        let (there, issuers) = (Fake::always(200, "<ok/>").await, Issuers::new(&[], Path::new("")));
        let url = format!("{}/?Action=ConfirmSubscription&TopicArn=arn:a&Token=2f%3D", there.url);
        issuers.confirm(&url).await.unwrap();
        assert_eq!(
            there.asked()[0].target,
            "/?Action=ConfirmSubscription&TopicArn=arn:a&Token=2f%3D"
        );
        let gone = Fake::always(404, "").await;
        assert!(issuers.confirm(&format!("{}/?Action=a", gone.url)).await.is_err());
    }
}
