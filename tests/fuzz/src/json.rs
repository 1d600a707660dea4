//! Text around the JSON of an answer, the count of its values, its personal data, and the request of a checkout.

use parsing::{Verified, checkout, json, personal};
use serde_json::Value;
use state::sync::checkout::CheckoutStep;

pub(crate) fn any(input: &[u8]) {
    assert!(!json::describe(input).contains(char::is_control));
    let stripped = personal::strip(input);
    assert!(stripped.len() <= input.len() && personal::subjects(input).count() <= input.len());
    if serde_json::from_slice::<Value>(input).is_ok() {
        assert!(serde_json::from_slice::<Value>(&stripped).is_ok());
        assert!(serde_json::from_slice::<json::AnyJson>(input).is_ok());
    }
    if let Ok(request) = checkout::parse(Verified::before(input), 0)
        && let CheckoutStep::Hold(order, cart) = request.step
    {
        assert!(!order.is_empty() && cart.lines.iter().all(|line| line.units.quantity > 0));
    }
    let Some(found) = json::find(input) else { return };
    let found = input.get(found).expect("it lies within the input");
    assert_eq!(json::find(found), Some(0..found.len()));
    if let Ok(tree) = json::read::<Value>(found) {
        assert!(nodes(&tree) <= json::values(found));
    }
}

fn nodes(tree: &Value) -> usize {
    1 + match tree {
        Value::Array(items) => items.iter().map(nodes).sum(),
        Value::Object(members) => members.values().map(nodes).sum(),
        _ => 0,
    }
}
