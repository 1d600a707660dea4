//! Two-step sign-in: an authenticator app (TOTP, RFC 6238), and recovery codes.
//!
//! A node verifies a code, and the state uses it up. So it works once in the whole cluster.

use axum::Extension;
use axum::extract::State;
use axum::http::HeaderMap;
use otpauth::TOTP;
use state::Millis;
use state::people::{OneTimeCode, PeopleRejection, PeopleRequest, SecondFactor};

use super::throttle::Throttle;
use super::{check_is_other, commit, sessions};
use connectors::key;
use context::http::extract::{Json, Path};
use context::http::{access, view};
use context::{AdminApi, Problem, random_id};
use runtime::clock::now_ms;
use runtime::http::Caller;
use runtime::text::url_encoded;
use schema::access::TokenDetails;
use schema::cluster::Confirmation;
use schema::totp::{RecoveryCodes, TotpActivation, TotpRemoval, TotpSetup, TotpStatus};

const STEP_SECONDS: u64 = 30;
const CODE_DIGITS: usize = 6;
const SECRET_BYTES: usize = 20;
/// The length of a secret in base32.
const SECRET_CHARS: usize = SECRET_BYTES * 8 / 5;
const RECOVERY_CODES: usize = 10;

/// A code without its separators and capitals.
fn normalised(code: &str) -> String {
    code.to_lowercase().chars().filter(char::is_ascii_alphanumeric).collect()
}

/// The time step of an app's code. The neighbouring steps allow for typing, and for the phone's clock.
fn step_of(secret: &str, code: &str, now: Millis) -> Option<u64> {
    let (app, code) = (TOTP::from_base32(secret)?, normalised(code).parse::<u32>().ok()?);
    let current = now / 1000 / STEP_SECONDS;
    let steps = [current + 1, current, current.saturating_sub(1)];
    steps.into_iter().find(|step| app.generate(STEP_SECONDS, step * STEP_SECONDS) == code)
}

/// Checks the code of a sign-in. Recovery codes have 122 random bits, and need neither a limit nor the cluster's key.
pub(super) fn verify(
    admin: &AdminApi,
    name: &str,
    factor: &SecondFactor,
    sent: &str,
) -> Result<OneTimeCode, Problem> {
    let sent = normalised(sent);
    let code = if sent.len() == CODE_DIGITS {
        let secret = admin.vault.open_totp(name, &factor.secret).ok_or_else(|| {
            Problem::code_required("this server lacks the key for your app: use a recovery code")
        })?;
        let attempt = admin.local::<Throttle>().code(name, now_ms())?;
        let step = step_of(&secret, &sent, now_ms()).ok_or(PeopleRejection::WrongCode)?;
        admin.local::<Throttle>().forgive(attempt);
        OneTimeCode::App(step)
    } else {
        OneTimeCode::Recovery(key(sent.as_bytes()))
    };
    factor.clone().spend(code)?;
    Ok(code)
}

fn own_factor(admin: &AdminApi, asker: &TokenDetails) -> Option<SecondFactor> {
    asker.role.as_ref()?;
    admin.read().state().data().people.named(&asker.name)?.second_factor.clone()
}

fn check_is_person(asker: &TokenDetails) -> Result<(), Problem> {
    if asker.role.is_none() {
        return Err(Problem::forbidden("this needs the session of a person".into()));
    }
    Ok(())
}

/// Requires the password again, since somebody else may have found the open session.
async fn confirm(
    admin: &AdminApi,
    asker: &TokenDetails,
    caller: &Caller,
    password: &str,
) -> Result<(), Problem> {
    check_is_person(asker)?;
    if sessions::check_password(admin, &asker.name, password, caller.address).await?.is_none() {
        access::failed_login(Some(caller.address), "/v1/session/totp", Some(asker.name.as_str()))
            .await;
        // 401 would mean that the session has ended.
        return Err(Problem::unprocessable("invalid", "the password is wrong"));
    }
    Ok(())
}

fn own_request(name: String, headers: &HeaderMap, factor: Option<SecondFactor>) -> PeopleRequest {
    let session = Some(key(access::bearer(headers).as_bytes()));
    PeopleRequest::SetSecondFactor { name, factor, session }
}

/// The two-step sign-in of the session's person.
#[utoipa::path(get, path = "/v1/session/totp", operation_id = "get_totp", tag = "people",
    responses((status = 200, body = TotpStatus)))]
pub(super) async fn status(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
) -> Json<TotpStatus> {
    let left = own_factor(&admin, &asker).map(|factor| factor.recovery_codes.len());
    Json(TotpStatus { enabled: left.is_some(), recovery_codes_left: left.unwrap_or_default() })
}

/// Generates a secret for an authenticator app. Nothing is stored until `enable_totp`.
#[utoipa::path(post, path = "/v1/session/totp/prepare", operation_id = "prepare_totp", tag = "people",
    responses((status = 200, body = TotpSetup)))]
pub(super) async fn prepare(
    Extension(asker): Extension<TokenDetails>,
) -> Result<Json<TotpSetup>, Problem> {
    check_is_person(&asker)?;
    let mut bytes = [0_u8; SECRET_BYTES];
    getrandom::fill(&mut bytes).map_err(|error| Problem::internal(error.to_string()))?;
    let app = TOTP::from_bytes(&bytes);
    let label = format!("stockraft:{}", url_encoded(&asker.name.replace(':', " ")));
    Ok(Json(TotpSetup {
        secret: app.base32_secret(),
        uri: app.to_uri(label.as_str(), "stockraft"),
    }))
}

/// Turns on two-step sign-in for the session's person, and ends their other sessions.
#[utoipa::path(post, path = "/v1/session/totp/enable", operation_id = "enable_totp", tag = "people",
    request_body = TotpActivation,
    responses((status = 200, body = RecoveryCodes), (status = 409, description = "It is already on", body = Problem),
        (status = 429, description = "Too many wrong passwords", body = Problem)))]
pub(super) async fn enable(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    Json(TotpActivation { password, secret, code }): Json<TotpActivation>,
) -> Result<Json<RecoveryCodes>, Problem> {
    confirm(&admin, &asker, &caller, &password).await?;
    if own_factor(&admin, &asker).is_some() {
        let reason = "two-step sign-in is already on: turn it off first";
        return Err(Problem::conflict("refused", reason.into()));
    } else if secret.len() != SECRET_CHARS || secret.contains('=') {
        return Err(Problem::invalid_field("secret", "use the one from prepare_totp"));
    }
    let used_step = step_of(&secret, &code, now_ms()).ok_or_else(|| {
        Problem::unprocessable("invalid", "this code is wrong: check the phone's clock, and retry")
    })?;
    admin.vault.prepare().await.map_err(Problem::not_begun)?;
    let sealed = admin.vault.seal_totp(&asker.name, &secret);
    let secret =
        sealed.ok_or_else(|| Problem::internal("the secret cannot be encrypted".into()))?;
    let codes = (0..RECOVERY_CODES).map(|_| random_id()).collect::<Result<Vec<_>, _>>()?;
    let recovery_codes = codes.iter().map(|code| key(normalised(code).as_bytes())).collect();
    let factor = SecondFactor { secret, used_step, recovery_codes };
    commit(&admin, None, own_request(asker.name, &headers, Some(factor))).await?;
    Ok(Json(RecoveryCodes { recovery_codes: codes }))
}

/// Turns off two-step sign-in for the session's person, and ends their other sessions.
#[utoipa::path(post, path = "/v1/session/totp/disable", operation_id = "disable_totp", tag = "people",
    request_body = TotpRemoval,
    responses((status = 200, body = Confirmation), (status = 429, description = "Too many wrong passwords", body = Problem)))]
pub(super) async fn disable(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    Json(TotpRemoval { password }): Json<TotpRemoval>,
) -> Result<Json<Confirmation>, Problem> {
    confirm(&admin, &asker, &caller, &password).await?;
    commit(&admin, None, own_request(asker.name, &headers, None)).await?;
    Ok(view::DONE)
}

/// Turns off two-step sign-in for a person who has lost their phone, and ends all their sessions. Their own session cannot do this.
#[utoipa::path(delete, path = "/v1/users/{name}/totp", operation_id = "reset_totp", tag = "people",
    params(("name" = String, Path)), responses((status = 200, body = Confirmation)))]
pub(super) async fn reset(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
) -> Result<Json<Confirmation>, Problem> {
    check_is_other(&asker, &name)?;
    let request = PeopleRequest::SetSecondFactor { name, factor: None, session: None };
    commit(&admin, Some(&asker), request).await?;
    Ok(view::DONE)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Apps would show other codes, or an old code would work. The secret and the time are a test vector of RFC 6238.
    #[test]
    fn a_code_is_valid_for_its_step_and_the_neighbours() {
        let secret = TOTP::from_bytes(b"12345678901234567890").base32_secret();
        let at = |steps: u64| step_of(&secret, "081 804", (1_111_111_109 - 60 + 30 * steps) * 1000);
        let step = Some(37_037_036);
        assert_eq!([0, 1, 2, 3, 4].map(at), [None, step, step, step, None]);
    }
}
