//! Access tokens: for the application itself, or for the seller.

use serde_json::{Value, json};

use super::EbaySeller;
use crate::{
    clock::Millis,
    shop::{
        ShopOptions,
        call::{self, Answer, ShopCall},
    },
};

pub(super) const PREFIX: &str = "v^1.1#i^1#";

/// The account that a token acts for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SellerGrant {
    /// The application itself. It can read public keys.
    Application,
    /// The seller. This token can read orders.
    Seller,
}

/// Exchanges credentials for a token.
pub(super) fn issue(seller: &mut EbaySeller, call: &ShopCall, now: Millis) -> Answer {
    let ShopOptions { api_id, api_secret, refresh_token, .. } = &seller.options;
    if call.basic().as_ref() != Some(&(api_id.clone(), api_secret.clone())) {
        return refusal(401, "invalid_client", "client authentication failed");
    }
    let (grant, kind) = match call.form("grant_type").as_deref() {
        Some("client_credentials") => (SellerGrant::Application, "Application Access Token"),
        Some("refresh_token")
            if call.form("refresh_token") == Some(seller.tokens.refresh_token(refresh_token)) =>
        {
            (SellerGrant::Seller, "User Access Token")
        }
        Some("refresh_token") => {
            let text = "the provided authorization refresh token is invalid";
            return refusal(400, "invalid_grant", text);
        }
        Some("authorization_code") => return super::consent::exchange(seller, call, now),
        _ => return refusal(400, "unsupported_grant_type", "grant type is not supported"),
    };
    let (token, seconds) = seller.tokens.issue(grant, now);
    let token = format!("{PREFIX}{token}");
    let mut body = json!({"access_token": token, "expires_in": seconds, "token_type": kind});
    let rotates = seller.options.rotates_tokens && call.form("refresh_token").is_some();
    if rotates && let Some(fields) = body.as_object_mut() {
        let next = seller.tokens.use_refresh_token(&seller.options.refresh_token, rotates);
        fields.insert("refresh_token".to_owned(), next.into());
    }
    call::json(200, &body)
}

/// The answer to a call whose token lacks the needed grant.
pub(super) fn refused(
    seller: &EbaySeller,
    wanted: SellerGrant,
    call: &ShopCall,
    now: Millis,
) -> Option<Answer> {
    let token = call.bearer().and_then(|token| token.strip_prefix(PREFIX));
    // A scope is named like the path of its calls: `sell.inventory`, `commerce.notification.subscription`.
    let api = call.path.replacen("/v1", "", 1).replace('/', ".");
    let is_lacking =
        seller.options.missing_scopes.iter().any(|scope| api.starts_with(&format!(".{scope}")));
    match token.and_then(|token| seller.tokens.grant(token, now)) {
        None => Some(error(401, 1001, "OAuth", "Invalid access token")),
        Some(grant) if grant != wanted || is_lacking => {
            let message = "Insufficient permissions to fulfill the request.";
            Some(error(403, 1100, "ACCESS", message))
        }
        Some(_) => None,
    }
}

/// Returns true if the token in a header of the Trading API is the seller's.
pub(super) fn is_of_seller(seller: &EbaySeller, token: Option<&str>, now: Millis) -> bool {
    let token = token.and_then(|token| token.strip_prefix(PREFIX));
    token.and_then(|token| seller.tokens.grant(token, now)) == Some(SellerGrant::Seller)
}

/// An error as eBay's REST APIs write it.
pub(super) fn error(status: u16, id: u32, domain: &str, message: &str) -> Answer {
    let error: Value = json!({
        "errorId": id, "domain": domain, "category": "REQUEST",
        "message": message, "longMessage": message,
    });
    call::json(status, &json!({"errors": [error]}))
}

pub(super) fn refusal(status: u16, code: &str, text: &str) -> Answer {
    call::json(status, &json!({"error": code, "error_description": text}))
}
