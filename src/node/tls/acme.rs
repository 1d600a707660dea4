//! Orders the public listener's certificate from an ACME server (RFC 8555).
//!
//! The challenge is TLS-ALPN-01, which the listener itself answers. So no second port is needed.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::durable;
use futures::future::BoxFuture;
use hyper::Request;
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, Error, HttpClient,
    Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, CustomExtension, KeyPair};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::sign::CertifiedKey;

use super::identity::{Identity, provider};
use super::listener::Challenges;
use config::AcmeConfig;
use connectors::api::quoted;
use connectors::key;
use runtime::http::{Https, https, root};

/// The directory in `data_dir` for accounts and certificates.
const DIR: &str = "acme";
/// How long a whole order may take.
const ORDER_TIMEOUT: Duration = Duration::from_secs(90);

/// The reason why an order failed.
pub(super) struct OrderFailure {
    pub(super) reason: String,
    /// True if the server said no. It counts such orders, and allows only a few an hour.
    pub(super) is_rejection: bool,
}

/// The file of a certificate and its key. Its name is a hash of the server and the domains, so changing either orders a
/// new certificate.
fn certificate_file(data_dir: &Path, acme: &AcmeConfig) -> PathBuf {
    let settings = format!("{} {}", acme.directory, acme.domains.join(" "));
    data_dir.join(DIR).join(format!("{}.pem", hex::encode(key(settings.as_bytes()))))
}

fn account_file(data_dir: &Path, acme: &AcmeConfig) -> PathBuf {
    data_dir.join(DIR).join(format!("{}.json", hex::encode(key(acme.directory.as_bytes()))))
}

/// The certificate that was ordered last with these settings.
pub(super) fn stored_certificate(data_dir: &Path, acme: &AcmeConfig) -> Option<Identity> {
    let pem = std::fs::read(certificate_file(data_dir, acme)).ok()?;
    Identity::parse(pem.clone(), pem).ok()
}

/// Orders a certificate, and keeps it in its file.
pub(super) async fn order(
    data_dir: &Path,
    acme: &AcmeConfig,
    challenges: &Challenges,
) -> Result<(), OrderFailure> {
    let ordered =
        tokio::time::timeout(ORDER_TIMEOUT, Box::pin(try_order(data_dir, acme, challenges))).await;
    challenges.lock().clear();
    ordered.unwrap_or(Err(Error::Str("no answer in time"))).map_err(|error| {
        let reason = match &error {
            Error::Str(reason) => (*reason).into(),
            other => quoted(&other.to_string()),
        };
        if reason.contains("accountDoesNotExist") {
            let _ = std::fs::remove_file(account_file(data_dir, acme));
        }
        OrderFailure {
            reason: format!("{}: {reason}", acme.directory),
            is_rejection: matches!(error, Error::Api(_)),
        }
    })
}

async fn try_order(
    data_dir: &Path,
    acme: &AcmeConfig,
    challenges: &Challenges,
) -> Result<(), Error> {
    // The server issues only a few certificates a week, so none is ordered that cannot be kept.
    durable::create_dir(&data_dir.join(DIR)).map_err(other)?;
    let file = certificate_file(data_dir, acme);
    let trial = file.with_extension("room");
    durable::write_private(&trial, &[0; 16 << 10])
        .and_then(|()| std::fs::remove_file(&trial))
        .map_err(other)?;

    let names: Vec<_> = acme.domains.iter().cloned().map(Identifier::Dns).collect();
    let mut order = account(data_dir, acme).await?.new_order(&NewOrder::new(&names)).await?;
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Pending {
            let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
            let mut challenge = challenge.ok_or("it does not offer the challenge tls-alpn-01")?;
            let domain = challenge.identifier().to_string();
            let response =
                challenge_certificate(&domain, challenge.key_authorization().digest().as_ref())?;
            challenges.lock().insert(domain, response);
            challenge.set_ready().await?;
        }
    }
    let retries = RetryPolicy::new().timeout(ORDER_TIMEOUT / 2);
    if !matches!(order.poll_ready(&retries).await, Ok(OrderStatus::Ready)) {
        return Err(failed_challenge(&mut order).await);
    }
    let private = order.finalize().await?;
    let pem = format!("{}\n{private}", order.poll_certificate(&retries).await?);
    Identity::parse(pem.clone().into(), pem.clone().into()).map_err(other)?;
    durable::write_private(&file, pem.as_bytes()).map_err(other)
}

/// The server's reason for an order that did not become ready.
async fn failed_challenge(order: &mut Order) -> Error {
    let mut authorizations = order.authorizations();
    while let Some(Ok(mut authorization)) = authorizations.next().await {
        let Ok(state) = authorization.refresh().await else { break };
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.clone())
        {
            return Error::Api(problem);
        }
    }
    Error::Str("it has not accepted the challenge")
}

async fn account(data_dir: &Path, acme: &AcmeConfig) -> Result<Account, Error> {
    let (builder, file) =
        (Account::builder_with_http(Box::new(Client(https()))), account_file(data_dir, acme));
    if let Some(credentials) =
        std::fs::read(&file).ok().and_then(|json| serde_json::from_slice(&json).ok())
    {
        return builder.from_credentials(credentials).await;
    }
    let contact = acme.contact.as_ref().map(|address| format!("mailto:{address}"));
    let contact = contact.as_deref();
    let new = NewAccount {
        contact: contact.as_slice(),
        terms_of_service_agreed: true,
        only_return_existing: false,
    };
    let (account, credentials) = builder.create(&new, acme.directory.clone(), None).await?;
    durable::write_private(&file, &serde_json::to_vec(&credentials)?).map_err(other)?;
    Ok(account)
}

/// The certificate that answers a challenge.
fn challenge_certificate(domain: &str, digest: &[u8]) -> Result<Arc<CertifiedKey>, Error> {
    let (mut params, key) = (
        CertificateParams::new([domain.into()]).map_err(other)?,
        KeyPair::generate().map_err(other)?,
    );
    params.custom_extensions.push(CustomExtension::new_acme_identifier(digest));
    let certificate = params.self_signed(&key).map_err(other)?;
    let private = PrivatePkcs8KeyDer::from(key.serialize_der());
    let signer = provider().key_provider.load_private_key(private.into()).map_err(other)?;
    Ok(Arc::new(CertifiedKey::new(vec![certificate.der().clone()], signer)))
}

fn other(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::Other(error.into())
}

/// The node's HTTP client, so that its authorities and its proxy count here too.
struct Client(Https<BodyWrapper<Bytes>>);

impl HttpClient for Client {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let response = self.0.request(request);
        Box::pin(async { response.await.map(Into::into).map_err(|error| other(root(&error))) })
    }
}
