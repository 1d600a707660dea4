//! The meaning of a `WooCommerce` shop's orders.

use serde::Deserialize;

use crate::settings::Millis;
use crate::woocommerce::parser::OrderSettings;

/// A shop's own statuses, and the metadata of its copies of other channels' orders.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OrdersConfig {
    /// Statuses in which the units have left, besides `completed`, `shipped` and `delivered`.
    pub shipped: Vec<String>,
    /// Statuses in which the order needs no units, besides `cancelled` and `failed`.
    pub cancelled: Vec<String>,
    /// Keys of metadata that hold the number of the order on the channel from which it was copied.
    pub original_keys: Vec<String>,
    /// How long the shop holds the units of an unpaid order, if its setting "Hold stock" is not 60 minutes.
    pub hold: Option<Millis>,
}

impl OrdersConfig {
    /// The settings of the parser, or what is wrong with them.
    pub(super) fn settings(&self) -> Result<OrderSettings, String> {
        let slugs = |key: &str, statuses: &[String]| -> Result<Vec<String>, String> {
            let slug = |status: &String| {
                let slug = status.strip_prefix("wc-").unwrap_or(status);
                let is_plain = |c: char| !c.is_whitespace() && !c.is_uppercase();
                if slug.is_empty() || !slug.chars().all(is_plain) {
                    return Err(format!(
                        "orders.{key}: {status:?} is no status. Write its slug, such as \"picked-up\", not its label"
                    ));
                }
                let is_same = slug == if key == "shipped" { "completed" } else { "cancelled" };
                if OrderSettings::is_built_in(slug) && !is_same {
                    return Err(format!(
                        "orders.{key}: the meaning of {status:?} cannot be changed"
                    ));
                }
                Ok(slug.to_string())
            };
            statuses.iter().map(slug).collect()
        };
        let (shipped, cancelled) =
            (slugs("shipped", &self.shipped)?, slugs("cancelled", &self.cancelled)?);
        if let Some(status) = shipped.iter().find(|status| cancelled.contains(status)) {
            return Err(format!("orders: {status:?} is both shipped and cancelled"));
        }
        let (original_keys, hold_ms) = (self.original_keys.clone(), self.hold.map(|hold| hold.0));
        Ok(OrderSettings { shipped, cancelled, original_keys, hold_ms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A label in place of a slug would match no order, and their units would stay committed without a word.
    #[test]
    fn a_status_that_cannot_work_is_a_fault() {
        let settings = |text: &str| toml::from_str::<OrdersConfig>(text).unwrap().settings();
        assert_eq!(settings("shipped = [\"wc-picked-up\"]").unwrap().shipped, ["picked-up"]);
        assert_eq!(settings("hold = \"2h\"").unwrap().hold_ms, Some(7_200_000));
        for (text, fault) in [
            ("shipped = [\"Picked up\"]", "its slug"),
            ("cancelled = [\"\"]", "its slug"),
            ("cancelled = [\"completed\"]", "cannot be changed"),
            ("shipped = [\"lost\"]\ncancelled = [\"wc-lost\"]", "both"),
        ] {
            assert!(settings(text).unwrap_err().contains(fault), "{text}");
        }
    }
}
