//! The side of a shop that asks before it sells.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use marketplace::SimulatedShop;
use marketplace::connect::shop_listing;
use runtime::clock::machine_ms;
use serde_json::{Value, json};
use sha2::Sha256;
use tokio::time::{Instant, sleep};

use crate::Node;
use crate::http::Answer;

/// The signing side of a shop whose checkout is paired with a node.
#[derive(Clone)]
pub struct PairedCheckout {
    /// The path of its requests.
    pub path: String,
    /// The key that signs them.
    pub key: Vec<u8>,
    /// Further headers.
    pub headers: Vec<(&'static str, &'static str)>,
    /// The age of its signatures.
    pub age_s: u64,
}

/// The request for one unit of a SKU.
pub fn hold(shop: &SimulatedShop, order: &str, sku: &str) -> Value {
    let items = shop.options().items.iter().filter(|item| item.sku == sku);
    let lines: Vec<_> =
        items.map(|item| json!({ "listing": shop_listing(shop, item).0, "quantity": 1 })).collect();
    json!({ "type": "hold", "at_ms": machine_ms(), "order": order, "lines": lines })
}

impl PairedCheckout {
    /// Gets the secret of a channel from a node.
    pub async fn pair(node: &Node, channel: &str) -> Result<Self, String> {
        let pairing =
            node.call("POST", &format!("/v1/channels/{channel}/checkout/pairing"), None).await?;
        let secret = pairing["secret"].as_str().unwrap_or_default().trim_start_matches("whsec_");
        let key = STANDARD.decode(secret).map_err(|error| error.to_string())?;
        Ok(Self { path: format!("/checkout/{channel}"), key, headers: Vec::new(), age_s: 0 })
    }

    /// Sends a request once.
    pub async fn send(&self, node: &Node, body: &Value) -> Result<Answer, String> {
        static NEXT_ID: AtomicU64 = AtomicU64::new(1);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed).to_string();
        let seconds = (machine_ms() / 1_000 - self.age_s).to_string();
        let mac = Hmac::<Sha256>::new_from_slice(&self.key).map_err(|error| error.to_string())?;
        let code = mac.chain_update(format!("{id}.{seconds}.{body}")).finalize().into_bytes();
        let signature = format!("v1,{}", STANDARD.encode(code));
        let mut headers = vec![
            ("webhook-id", &*id),
            ("webhook-timestamp", &*seconds),
            ("webhook-signature", &*signature),
        ];
        headers.extend_from_slice(&self.headers);
        node.http
            .request(node.public(), "POST", &self.path, &headers, body.to_string().into())
            .await
    }

    /// Repeats a request while the node has no leader, and returns the response.
    pub async fn ask(&self, node: &Node, body: &Value) -> Result<Value, String> {
        let end = Instant::now() + node.patience;
        loop {
            match self.send(node, body).await {
                Ok(response) if response.status == 200 => {
                    return serde_json::from_slice(&response.body)
                        .map_err(|error| error.to_string());
                }
                Ok(response) if response.status != 503 => return Err(response.text()),
                failed if Instant::now() > end => return Err(failed?.text()),
                _ => sleep(Duration::from_millis(50)).await,
            }
        }
    }
}
