//! Parses deliveries in this project's own format: `{"type", "id", "timestamp", "data"}`.

pub mod catalogue;
pub mod poll;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use http::HeaderMap;
use parsing::json::{self, Scalar, shortened};
use parsing::lines::OddLines;
use parsing::originals::{Originals, order_key};
use parsing::{ParseResult, Parsed, Verified, plain_id, time};
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::CatalogueFact;
use types::fact::Fact;
use types::limits::TIME_MAX;
use types::movement::{MovementKind, StockMove};
use types::order::{ImagePrecision, LineImage, OrderTraits, Removal, RemovalLine};

/// The lowest numeric version that is a time in milliseconds: a day in 1973.
const VERSION_MS_MIN: u64 = 100_000_000_000;

/// The settings of a channel for its sender.
#[derive(Clone, Debug, Default)]
pub struct SenderSettings {
    /// Types that change nothing here and are ignored.
    pub ignore: Vec<String>,
    /// The header with the id of a delivery, if it is not one of the usual ones.
    pub id_header: Option<String>,
}

/// Only the type is always required.
#[derive(Deserialize)]
struct Envelope {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    id: Value,
    #[serde(default)]
    timestamp: Value,
    #[serde(default)]
    data: Value,
}

/// Parses a verified delivery.
#[must_use]
pub fn parse(headers: &HeaderMap, body: Verified<'_>, settings: &SenderSettings) -> Parsed {
    let envelope: Envelope = match json::read(body.bytes()) {
        Ok(envelope) => envelope,
        Err(reason) => {
            let id = header_id(headers, settings);
            return Parsed { id, ..Parsed::new("", json::dead(&reason)) };
        }
    };
    let id = header_id(headers, settings).or_else(|| plain_id(envelope.id.as_str()?));
    Parsed { id, ..Parsed::new(&envelope.kind, envelope.parse_result(settings)) }
}

fn header_id(headers: &HeaderMap, settings: &SenderSettings) -> Option<String> {
    let names =
        settings.id_header.as_deref().into_iter().chain(["webhook-id", "x-github-delivery"]);
    let mut values = names.filter_map(|name| headers.get(name)?.to_str().ok());
    values.find_map(plain_id)
}

impl Envelope {
    fn parse_result(&self, settings: &SenderSettings) -> ParseResult {
        if settings.ignore.contains(&self.kind) {
            return ParseResult::Ignored("the config says to ignore this type".into());
        }
        let parse_result = self.read_facts().map(ParseResult::Facts);
        parse_result.unwrap_or_else(|reason| json::dead(&reason))
    }

    fn read_facts(&self) -> Result<Vec<Fact>, String> {
        let fact = match self.kind.as_str() {
            "stock.changed" => self.shown(),
            "stock.moved" => self.moved(),
            "listing.changed" => self.listed(),
            "product.changed" => catalogue::product(&self.data, self.timestamp_ms()?)
                .map(|product| Fact::Catalogue(CatalogueFact::Changed(product))),
            "product.deleted" => self.deleted(),
            "order.created" | "order.updated" => return self.image(true),
            "order.cancelled" => return self.image(false),
            "order.fulfilled" if self.is_image() => return self.image(true),
            "order.fulfilled" => {
                return self.removals(|line| match line.restock {
                    None => Ok(Removal::Fulfilled),
                    Some(_) => Err("restock: what is shipped is not put back".into()),
                });
            }
            "order.refunded" => return self.removals(Removed::restocked),
            other => Err(format!("the type {:?} is unknown", shortened(other))),
        };
        Ok(vec![fact?])
    }

    /// The time at which the delivery was sent, if it has one.
    fn sent_ms(&self) -> Result<Option<u64>, String> {
        match &self.timestamp {
            Value::Null => Ok(None),
            Value::String(text) => {
                time::rfc3339(text).map(Some).map_err(|reason| format!("timestamp: {reason}"))
            }
            _ => Err("timestamp is no text".into()),
        }
    }

    fn timestamp_ms(&self) -> Result<u64, String> {
        self.sent_ms()?.ok_or_else(|| "timestamp is missing".into())
    }

    /// The time of an order's change. A `version` that is a counter or in seconds gives way to a valid timestamp.
    fn version(&self, version: Option<&Scalar>) -> Result<u64, String> {
        let Some(version) = version else { return self.timestamp_ms() };
        let ms = milliseconds(version)?;
        let is_counter = matches!(version, Scalar::Number(_)) && ms < VERSION_MS_MIN;
        Ok(if is_counter { self.timestamp_ms().unwrap_or(ms) } else { ms })
    }

    fn shown(&self) -> Result<Fact, String> {
        #[derive(Deserialize)]
        struct Data {
            sku: String,
            listing: Option<Scalar>,
            location: Option<Scalar>,
            available: Scalar,
            revision: Option<Scalar>,
        }
        let data: Data = json::shaped(&self.data)?;
        let version = match (self.sent_ms()?, &data.revision) {
            (Some(sent), _) => sent,
            (None, Some(revision)) => count("revision", revision)?,
            (None, None) => return Err("timestamp is missing".into()),
        };
        let sku = json::sku(Some(&data.sku))?;
        let listing = named("listing", data.listing.as_ref())?.or_else(|| sku.clone());
        Ok(Fact::Shown {
            listing: listing.ok_or("sku is empty")?,
            sku,
            location: named("location", data.location.as_ref())?,
            quantity: data.available.units().map_err(|reason| format!("available: {reason}"))?,
            version,
        })
    }

    fn moved(&self) -> Result<Fact, String> {
        #[derive(Deserialize)]
        struct Data {
            id: Scalar,
            kind: String,
            sku: String,
            listing: Option<Scalar>,
            quantity: Scalar,
            location: Option<Scalar>,
            to_location: Option<Scalar>,
            reference: Option<String>,
            occurred_at: Option<String>,
        }
        let data: Data = json::shaped(&self.data)?;
        let kind = kind(&data.kind)?;
        let quantity = data.quantity.whole().map_err(|reason| format!("quantity: {reason}"))?;
        if !types::movement::is_quantity(kind, quantity) {
            return Err(format!("a quantity of {quantity} is out of range"));
        }
        if (kind == MovementKind::Transfer) != data.to_location.is_some() {
            return Err("a transfer has a to_location, and nothing else has".into());
        }
        let version = match &data.occurred_at {
            Some(text) => time::rfc3339(text).map_err(|reason| format!("occurred_at: {reason}"))?,
            None => self.timestamp_ms()?,
        };
        let reference = data.reference.as_deref().filter(|text| !text.is_empty());
        let listing = named("listing", data.listing.as_ref())?;
        let sku = json::sku(Some(&data.sku))?;
        if listing.is_none() && sku.is_none() {
            return Err("sku is empty".into());
        }
        Ok(Fact::Moved(StockMove {
            id: data.id.id("id")?,
            kind,
            listing,
            sku,
            quantity,
            location: named("location", data.location.as_ref())?,
            to_location: named("to_location", data.to_location.as_ref())?,
            reference: reference.map(|text| json::name("reference", text)).transpose()?,
            own_order: false,
            is_count: false,
            version,
        }))
    }

    fn listed(&self) -> Result<Fact, String> {
        #[derive(Deserialize)]
        struct Data {
            listing: Scalar,
            sku: String,
        }
        let data: Data = json::shaped(&self.data)?;
        let listing = data.listing.id("listing")?;
        Ok(Fact::Listed { listing, sku: required_sku(&data.sku)?, version: self.timestamp_ms()? })
    }

    fn deleted(&self) -> Result<Fact, String> {
        #[derive(Deserialize)]
        struct Data {
            listing: Scalar,
        }
        let id = json::shaped::<Data>(&self.data)?.listing.id("listing")?;
        Ok(Fact::Catalogue(CatalogueFact::Deleted { id }))
    }

    /// Returns true if the data shows the current state of lines, and not what was done to them.
    fn is_image(&self) -> bool {
        let lines = self.data.get("lines").and_then(Value::as_array);
        let is_line = |line: &Value| line.get("line").is_none() && line.get("fulfilled").is_some();
        lines.is_some_and(|lines| !lines.is_empty() && lines.iter().all(is_line))
    }

    /// The current state of an order. Only a cancelled order may leave out its lines.
    fn image(&self, holds: bool) -> Result<Vec<Fact>, String> {
        #[derive(Deserialize)]
        struct Data {
            order: Scalar,
            version: Option<Scalar>,
            whole: Option<bool>,
            lines: Option<Vec<Value>>,
            key: Option<Scalar>,
            copy_of: Option<Original>,
            #[serde(default)]
            placed_at: Value,
            #[serde(default)]
            reason: Value,
        }
        #[derive(Deserialize)]
        struct Original {
            channel: String,
            order: Value,
        }
        let data: Data = json::shaped(&self.data)?;
        let is_complete = data.whole.unwrap_or(true);
        let lines = match data.lines {
            Some(lines) => lines,
            None if !holds && is_complete => Vec::new(),
            None => return Err("lines are missing".into()),
        };
        json::check_lines(lines.len())?;
        let (order, version) = (data.order.id("order")?, self.version(data.version.as_ref())?);
        let reason = (!holds && data.reason == "out_of_stock").then(|| {
            let stated =
                lines.iter().filter_map(|line| json::shaped::<Line>(line).ok()?.image(true).ok());
            let open = stated.map(|line| (line.id, line.quantity - line.fulfilled));
            let lines = open.filter(|(_, units)| *units > 0).collect();
            Fact::OutOfStock { order: order.clone(), version, lines }
        });
        let is_stated = |field: &str| {
            holds && lines.iter().all(|line| line.get(field).is_some_and(|units| !units.is_null()))
        };
        let precision = ImagePrecision {
            exact_fulfilled: is_stated("fulfilled"),
            exact_returned: is_stated("returned"),
            unique_version: true,
        };
        let mut odd = OddLines::default();
        let lines = odd.read(&lines, "id", |line: Line| line.image(holds));
        let mut originals = Originals::default();
        data.copy_of.iter().for_each(|original| originals.add(&original.channel, &original.order));
        let key = data.key.map(|key| order_key(&key.text()));
        let (placed, originals) = (time::placed(&data.placed_at), originals.0);
        let traits =
            OrderTraits { placed, key, originals, precision, ..OrderTraits::default() }.boxed();
        let whole = is_complete && odd.is_empty();
        let odd = odd.fact(&order)?;
        Ok(std::iter::once(Fact::Image { order, version, whole, lines, traits })
            .chain(odd)
            .chain(reason)
            .collect())
    }

    fn removals(
        &self,
        removal: impl Fn(&Removed) -> Result<Removal, String>,
    ) -> Result<Vec<Fact>, String> {
        #[derive(Deserialize)]
        struct Data {
            order: Scalar,
            version: Option<Scalar>,
            #[serde(default)]
            location: Value,
            lines: Vec<Removed>,
        }
        let data: Data = json::shaped(&self.data)?;
        json::check_lines(data.lines.len())?;
        let lines = data.lines.iter().map(|line| line.read(removal(line)?));
        let lines: Vec<RemovalLine> = lines.collect::<Result<_, _>>()?;
        let places =
            lines.iter().zip(&data.lines).filter_map(|(line, Removed { location, .. })| {
                // Some senders use `location` for other data. Such values have always been ignored, so they are not
                // errors.
                let named = |place: &Value| json::shaped::<Scalar>(place).ok()?.id("location").ok();
                Some((line.id.clone(), named(location).or_else(|| named(&data.location))?))
            });
        let places: Vec<(String, String)> = places.collect();
        let last: BTreeMap<_, _> = places.iter().map(|(id, place)| (id, place)).collect();
        if places.iter().any(|(id, place)| last.get(id) != Some(&place)) {
            return Err("lines with different locations need different ids".into());
        }
        let places = Some(places).filter(|places| !places.is_empty());
        let (order, version) = (data.order.id("order")?, self.version(data.version.as_ref())?);
        Ok(places
            .map(Fact::Places)
            .into_iter()
            .chain([Fact::Removals { order, version, lines }])
            .collect())
    }
}

/// A line of an order, in its current state.
#[derive(Deserialize)]
struct Line {
    id: Scalar,
    sku: Option<String>,
    listing: Option<Scalar>,
    quantity: Scalar,
    fulfilled: Option<Scalar>,
    returned: Option<Scalar>,
}

impl Line {
    fn image(&self, holds: bool) -> Result<LineImage, String> {
        let quantity = units("quantity", Some(&self.quantity))?;
        Ok(LineImage {
            id: self.id.id("id")?,
            listing: named("listing", self.listing.as_ref())?,
            sku: json::sku(self.sku.as_deref())?,
            quantity: if holds { quantity } else { 0 },
            fulfilled: units("fulfilled", self.fulfilled.as_ref())?,
            returned: units("returned", self.returned.as_ref())?,
        })
    }
}

/// Units of a line that were refunded or shipped. Each such change has its own id.
#[derive(Deserialize)]
struct Removed {
    id: Scalar,
    line: Scalar,
    listing: Option<Scalar>,
    sku: Option<String>,
    quantity: Scalar,
    restock: Option<String>,
    #[serde(default)]
    location: Value,
}

impl Removed {
    fn restocked(&self) -> Result<Removal, String> {
        match self.restock.as_deref() {
            Some("cancelled") => Ok(Removal::Cancelled),
            Some("returned") => Ok(Removal::Returned),
            Some("none") => Ok(Removal::NoRestock),
            Some(other) => Err(format!("restock: {:?} is unknown", shortened(other))),
            None => Err("restock is missing".into()),
        }
    }

    fn read(&self, removal: Removal) -> Result<RemovalLine, String> {
        Ok(RemovalLine {
            id: self.id.id("id")?,
            line: self.line.id("line")?,
            listing: named("listing", self.listing.as_ref())?,
            sku: json::sku(self.sku.as_deref())?,
            quantity: units("quantity", Some(&self.quantity))?,
            removal,
        })
    }
}

/// The kinds of movements that happen outside of orders. Sales and cancellations are reported by orders.
fn kind(name: &str) -> Result<MovementKind, String> {
    match name {
        "receipt" => Ok(MovementKind::Receipt),
        "adjustment" => Ok(MovementKind::Adjustment),
        "return" => Ok(MovementKind::Return),
        "fulfilment" | "fulfillment" => Ok(MovementKind::Fulfilment),
        "transfer" => Ok(MovementKind::Transfer),
        "incoming" => Ok(MovementKind::Incoming),
        other => Err(format!("the kind {:?} is unknown", shortened(other))),
    }
}

fn required_sku(text: &str) -> Result<String, String> {
    json::sku(Some(text))?.ok_or_else(|| "sku is empty".into())
}

fn named(what: &str, name: Option<&Scalar>) -> Result<Option<String>, String> {
    name.map(|name| name.id(what)).transpose()
}

fn units(what: &str, units: Option<&Scalar>) -> Result<i64, String> {
    units.map_or(Ok(0), |units| units.units().map_err(|reason| format!("{what}: {reason}")))
}

fn count(what: &str, number: &Scalar) -> Result<u64, String> {
    let whole = number.whole().map_err(|reason| format!("{what}: {reason}"))?;
    u64::try_from(whole).map_err(|_| format!("{what} is negative"))
}

/// A version of an order: milliseconds since the Unix epoch, or a time.
fn milliseconds(version: &Scalar) -> Result<u64, String> {
    let ms = match version {
        Scalar::Number(_) => count("version", version)?,
        Scalar::Text(text) => time::rfc3339(text).map_err(|reason| format!("version: {reason}"))?,
    };
    if ms > TIME_MAX { Err("version is out of range".into()) } else { Ok(ms) }
}
