//! False alarms: drifts and second writers that the nodes report, although only orders and pushes changed the shop.
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use std::collections::BTreeSet;

use serde_json::Value;

use super::nodes::Nodes;
use super::shops::DemoShops;

/// The false alarms so far. One that goes away again counts too, because a person may have been notified.
#[derive(Default)]
pub(super) struct FalseAlarms(pub(super) BTreeSet<String>);

impl FalseAlarms {
    /// Adds the false alarms that a node reports now.
    pub(super) async fn look(&mut self, nodes: &Nodes, shops: &DemoShops) -> Result<(), String> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let attention = nodes.steady().call("GET", "/v1/attention", None).await?;
        for group in attention["groups"].as_array().into_iter().flatten() {
            for item in group["items"].as_array().into_iter().flatten() {
                let (shop, sku) = (text(&item["channel"]), text(&item["sku"]));
                let units = item["units"].as_i64().unwrap_or(0);
                let blamed = match group["kind"].as_str() {
                    Some("second_writer") => "a second writer".into(),
                    Some("difference") if !shops.may_be_edit(&shop, &sku, units) => {
                        format!("a drift of {units:+} {sku}")
                    }
                    _ => continue,
                };
                self.0.insert(format!("false alarm: {blamed} at {shop}"));
            }
        }
        Ok(())
    }
}
