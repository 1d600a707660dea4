//! The actions of two-step sign-in, on the page `people`.

use std::fmt::Write as _;

use askama::Template;
use qrcodegen::{QrCode, QrCodeEcc};

use super::people::Chosen;
use crate::filters::isolated;
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::totp::{TotpActivation, TotpRemoval, TotpSetup};

/// The white margin that scanners need, in squares.
const QUIET_ZONE: i32 = 4;

#[derive(Template)]
#[template(path = "people/totp_setup.html")]
struct SetupPart {
    secret: String,
    /// The width of the QR code, in squares.
    side: i32,
    /// Its dark squares, as an SVG path.
    squares: String,
}

#[derive(Template)]
#[template(path = "people/recovery_codes.html")]
struct RecoveryCodesPart {
    lines: String,
}

pub(super) async fn prepare(visit: &Visit) -> Outcome {
    let TotpSetup { secret, uri } = visit.fetch(calls::prepare_totp()).await?;
    let image =
        QrCode::encode_text(&uri, QrCodeEcc::Low).map_err(|error| Rejection::internal(&error))?;
    let mut squares = String::new();
    for y in 0..image.size() {
        for x in (0..image.size()).filter(|x| image.get_module(*x, y)) {
            let _ = write!(squares, "M{} {}h1v1h-1z", x + QUIET_ZONE, y + QUIET_ZONE);
        }
    }
    reply::parts(&SetupPart { secret, side: image.size() + 2 * QUIET_ZONE, squares })
}

pub(super) async fn enable(visit: &Visit) -> Outcome {
    let request: TotpActivation = visit.input()?;
    let codes = visit.fetch(calls::enable_totp(&request)).await?.recovery_codes;
    reply::parts(&RecoveryCodesPart { lines: codes.join("\n") })
}

pub(super) async fn disable(visit: &Visit) -> Outcome {
    let request: TotpRemoval = visit.input()?;
    visit.call(calls::disable_totp(&request)).await?;
    Ok(Done::new("Two-step sign-in is off, and your other sessions have ended.").into())
}

pub(super) async fn reset(visit: &Visit) -> Outcome {
    let Chosen { name, sure } = visit.input()?;
    if !sure {
        let question = format!(
            "{} will be signed out, and then need only a password. Make sure that the request is really theirs.",
            isolated(&name)
        );
        return Err(Rejection::new(question).offer("Reset it", visit.repeat_url("sure")));
    }
    visit.call(calls::reset_totp(&name)).await?;
    Ok(Done::new(format!("Two-step sign-in is off for {}.", isolated(&name))).into())
}
