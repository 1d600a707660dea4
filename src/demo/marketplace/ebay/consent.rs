//! The page on which the seller consents, and the exchange of its code. The seller always agrees.

use hyper::header::LOCATION;
use serde_json::json;

use super::{
    EbaySeller,
    token::{SellerGrant, refusal},
};
use crate::{
    clock::Millis,
    shop::call::{self, Answer, ShopCall},
};

pub(super) const PATH: &str = "/oauth2/authorize";
/// The page at which the browser ends.
pub(super) const ACCEPTED: &str = "/oauth2/accepted";
/// The life of a refresh token in seconds: 18 months.
const REFRESH_LIFE_S: u64 = 47_304_000;

/// A code that was not exchanged yet.
pub(super) struct ConsentCode {
    code: String,
    ru_name: String,
}

/// Redirects to an address with a code.
pub(super) fn page(seller: &mut EbaySeller, call: &ShopCall, now: Millis) -> Answer {
    let is_known = call.param("client_id") == Some(&seller.options.api_id)
        && call.param("response_type") == Some("code")
        && call.param("scope").is_some();
    let ru_name = if is_known { call.param("redirect_uri") } else { None };
    let Some(ru_name) = ru_name else {
        return refusal(400, "invalid_request", "Input request parameters are invalid.");
    };
    // Like a real one, it has characters that an address must encode.
    let code = format!("v^1.1#i^1#t^{}+/==", seller.tokens.issue(SellerGrant::Application, now).0);
    let encoded = |text: &str| -> String {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
        let one = |byte| if plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") };
        text.bytes().map(one).collect()
    };
    let state = encoded(call.param("state").unwrap_or_default());
    let address =
        format!("{}{ACCEPTED}?state={state}&code={}&expires_in=299", call.origin, encoded(&code));
    seller.consent = Some(ConsentCode { code, ru_name: ru_name.to_owned() });
    let mut response = call::json(302, &json!({"location": address}));
    response.headers_mut().extend(address.parse().ok().map(|address| (LOCATION, address)));
    response
}

/// Exchanges the newest code, once.
pub(super) fn exchange(seller: &mut EbaySeller, call: &ShopCall, now: Millis) -> Answer {
    let is = |name, right: &String| call.form(name).as_ref() == Some(right);
    if seller
        .consent
        .take_if(|code| is("code", &code.code) && is("redirect_uri", &code.ru_name))
        .is_none()
    {
        return refusal(400, "invalid_grant", "the provided authorization grant code is invalid");
    }
    let (token, seconds) = seller.tokens.issue(SellerGrant::Seller, now);
    let body = json!({
        "access_token": format!("{}{token}", super::token::PREFIX), "expires_in": seconds,
        "refresh_token": seller.options.refresh_token, "refresh_token_expires_in": REFRESH_LIFE_S,
        "token_type": "User Access Token",
    });
    call::json(200, &body)
}
