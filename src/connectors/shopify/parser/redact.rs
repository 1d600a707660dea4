//! Parses requests to erase personal data. Source: shopify.dev, "Privacy law compliance".

use parsing::json::{self, Scalar};
use parsing::{ParseResult, personal};
use serde::Deserialize;
use types::fact::{ErasureRequest, Fact};
use types::limits::ERASURE_SUBJECTS_MAX;

#[derive(Deserialize)]
struct RedactBody {
    shop_id: Option<Scalar>,
    customer: Option<Customer>,
    orders_to_redact: Option<Vec<Scalar>>,
}

/// A customer may have only a mail address.
#[derive(Deserialize)]
struct Customer {
    id: Option<Scalar>,
    email: Option<Scalar>,
}

/// Parses `customers/redact`.
pub(super) fn customer(body: &[u8]) -> Result<ParseResult, String> {
    let RedactBody { shop_id: Some(_), customer: Some(customer), orders_to_redact } =
        json::read(body)?
    else {
        return Ok(ParseResult::Ignored("it names no customer of a shop".into()));
    };
    let own = [("id", customer.id.as_ref()), ("email", customer.email.as_ref())];
    // An order has its id as `id`, a refund or a shipment as `order_id`, and a message as `order`.
    let orders = orders_to_redact.iter().flatten();
    let orders = orders.flat_map(|id| ["id", "order_id", "order"].map(|field| (field, Some(id))));
    let subjects = own.into_iter().chain(orders).filter_map(|(field, value)| {
        Some(personal::subject(field.as_bytes(), value?.id(field).ok()?.as_bytes()))
    });
    let request = ErasureRequest::Customer(subjects.take(ERASURE_SUBJECTS_MAX).collect());
    Ok(ParseResult::Facts(vec![Fact::Erase(request)]))
}

/// Parses `shop/redact`. The topic is not signed, so the body must not be that of a single customer.
pub(super) fn shop(body: &[u8]) -> Result<ParseResult, String> {
    Ok(match json::read(body)? {
        RedactBody { shop_id: Some(_), customer: None, .. } => {
            ParseResult::Facts(vec![Fact::Erase(ErasureRequest::Shop)])
        }
        _ => ParseResult::Ignored("it does not name a whole shop".into()),
    })
}
