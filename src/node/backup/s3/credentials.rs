//! The credentials for a bucket: those of the config, or the temporary ones of the machine's role.
//!
//! Source: docs.aws.amazon.com, "AWS SDKs and Tools Reference Guide" (web identity, container and IMDS credential
//! providers), and the STS API Reference (`AssumeRoleWithWebIdentity`).

use std::time::Duration;

use aws_credential_types::Credentials;
use bytes::Bytes;
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::element;
use config::{S3, aws_variable};
use connectors::api::{ApiCall, ApiError, ChannelApi, quoted};
use connectors::settings::Credential;

/// How long a role's credentials are used. Each source renews them at least five minutes before their end.
const CACHE_TTL: Duration = Duration::from_secs(2 * 60);
const TIMEOUT: Duration = Duration::from_secs(5);
const CONTAINER: &str = "http://169.254.170.2";
const INSTANCE: &str = "http://169.254.169.254";
const ROLES: &str = "/latest/meta-data/iam/security-credentials/";

#[derive(Clone)]
pub(super) struct AccessKey {
    id: String,
    secret: Credential,
    token: Option<Credential>,
}

pub(super) enum CredentialSource {
    Fixed(AccessKey),
    /// The last ones, and when they were fetched.
    Role(Mutex<Option<(AccessKey, Instant)>>),
}

/// The answer of a container's or an instance's service.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RoleAnswer {
    access_key_id: String,
    secret_access_key: String,
    token: String,
}

impl CredentialSource {
    pub(super) fn of(s3: &S3) -> Self {
        match s3.access_key_id.clone().zip(s3.secret_access_key.as_ref()) {
            Some((id, secret)) => Self::Fixed(AccessKey {
                id,
                secret: secret.into(),
                token: s3.session_token.as_ref().map(Into::into),
            }),
            None => Self::Role(Mutex::default()),
        }
    }

    pub(super) async fn current(&self, region: &str) -> Result<Credentials, ApiError> {
        let key = match self {
            Self::Fixed(key) => key.clone(),
            Self::Role(cached) => {
                let mut cached = cached.lock().await;
                if let Some((key, _)) =
                    cached.as_ref().filter(|(_, since)| since.elapsed() < CACHE_TTL)
                {
                    key.clone()
                } else {
                    let fetched = Box::pin(of_role(region, &aws_variable)).await;
                    let key = fetched.map_err(|reason| {
                        ApiError::Unusable(format!("no credentials of a role: {reason}"))
                    })?;
                    cached.insert((key, Instant::now())).0.clone()
                }
            }
        };
        let token = key.token.map(|token| token.expose().into());
        Ok(Credentials::new(key.id, key.secret.expose(), token, None, "stockraft"))
    }
}

/// Fetches credentials from the first source that the environment names. `variable` reads `AWS_…`.
pub(super) async fn of_role(
    region: &str,
    variable: &(dyn Fn(&str) -> Option<String> + Sync),
) -> Result<AccessKey, String> {
    let read = |file: String| {
        let text = std::fs::read_to_string(&file).map_err(|error| format!("{file}: {error}"))?;
        Ok::<_, String>(Credential::from(text.trim()))
    };
    if let Some((file, role)) = variable("WEB_IDENTITY_TOKEN_FILE").zip(variable("ROLE_ARN")) {
        let sts = variable("ENDPOINT_URL_STS")
            .unwrap_or_else(|| format!("https://sts.{region}.amazonaws.com"));
        let token = read(file)?;
        let call = ApiCall::post("/").form(&[
            ("Action", "AssumeRoleWithWebIdentity"),
            ("Version", "2011-06-15"),
            ("RoleArn", &role),
            ("RoleSessionName", "stockraft"),
            ("WebIdentityToken", token.expose()),
        ]);
        connectors::settings::check_base_url(&sts)?;
        let body = fetch(&sts, call).await?;
        let part = |name| element(&body, name).ok_or(format!("{sts} names no {name}"));
        return Ok(AccessKey {
            id: part("AccessKeyId")?,
            secret: part("SecretAccessKey")?.into(),
            token: Some(part("SessionToken")?.into()),
        });
    }
    let relative =
        variable("CONTAINER_CREDENTIALS_RELATIVE_URI").map(|path| format!("{CONTAINER}{path}"));
    let body = if let Some(url) = relative.or_else(|| variable("CONTAINER_CREDENTIALS_FULL_URI")) {
        let token = variable("CONTAINER_AUTHORIZATION_TOKEN_FILE").map(read).transpose()?;
        let token = token.or_else(|| variable("CONTAINER_AUTHORIZATION_TOKEN").map(Into::into));
        fetch(
            &url,
            token
                .iter()
                .fold(ApiCall::get(""), |call, token| call.header("authorization", token.expose())),
        )
        .await?
    } else {
        let service = variable("EC2_METADATA_SERVICE_ENDPOINT").unwrap_or_else(|| INSTANCE.into());
        let token =
            ApiCall::put("/latest/api/token").header("x-aws-ec2-metadata-token-ttl-seconds", "60");
        let token = fetch(&service, token.header("content-length", "0")).await?;
        let get = |path: &str| {
            ApiCall::get(path).header("x-aws-ec2-metadata-token", &String::from_utf8_lossy(&token))
        };
        let role = fetch(&service, get(ROLES)).await?;
        fetch(
            &service,
            get(ROLES.trim_end_matches('/')).segment(String::from_utf8_lossy(&role).trim()),
        )
        .await?
    };
    // The parser's error could repeat the secret.
    let given: RoleAnswer = serde_json::from_slice(&body).map_err(|_| "the answer has none")?;
    Ok(AccessKey {
        id: given.access_key_id,
        secret: given.secret_access_key.into(),
        token: Some(given.token.into()),
    })
}

async fn fetch(url: &str, call: ApiCall) -> Result<Bytes, String> {
    let response = ChannelApi::unchecked(url)
        .lasting(TIMEOUT)
        .send(call)
        .await
        .map_err(|error| format!("{url}: {error}"))?;
    if response.status.is_success() {
        return Ok(response.body);
    }
    let message =
        element(&response.body, "Message").map(|message| format!(": {}", quoted(&message)));
    Err(format!("{url}: {}{}", response.status, message.unwrap_or_default()))
}
