//! Reads moves, sales and stock of an Odoo database.
//!
//! A page begins after the id of the last record before it, and not at a position. So a record that changes between two
//! pages stays where it is, and none is skipped. The next poll finds changes on pages that were already read. It must
//! begin some minutes before this one did, because Odoo stamps a change with the start of its transaction.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use channels::odoo::sales::SaleLists;
use channels::odoo::{MoveSettings as Known, is_unplanned};
use serde_json::{Value, json};
use state::limits::LATE_MS;

use super::Odoo;
use super::version::Version;
use crate::api::{ApiError, ChangesPage, check_page};
use base::clock;

/// Records on one page.
const PAGE: usize = 500;
/// Sales on one page. Their lines and moves are then read together.
const SALES: usize = 50;
/// Products whose stock is read at once.
const PRODUCTS: usize = 200;

/// The fields of a `stock.move`, without the moved units.
const MOVE: [&str; 12] = [
    "product_id",
    "product_uom_qty",
    "product_qty",
    "state",
    "location_id",
    "location_dest_id",
    "sale_line_id",
    "origin",
    "reference",
    "is_inventory",
    "date",
    "write_date",
];

impl Odoo {
    /// One page of `stock.move`: finished moves that changed since a time. Moves that another channel reports are left
    /// out, and so are those from before the ledger counts.
    pub async fn moves(
        &self,
        known: &Known,
        (since_ms, counted_ms): (u64, u64),
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let done = [
            json!(["state", "=", "done"]),
            json!(["write_date", ">=", since(since_ms)]),
            // Posting a bill late also changes the receipt of its goods.
            json!(["date", ">=", since(counted_ms.saturating_sub(LATE_MS))]),
        ];
        let domain = [&done[..], &told_here(known)].concat();
        let fields = move_fields(self.session().await?.version);
        self.page("stock.move", &domain, &fields, page, PAGE).await
    }

    /// The lines (`stock.move.line`) of those moves that nobody planned. They say what was moved.
    pub async fn picked(&self, moves: &[u8]) -> Result<Bytes, ApiError> {
        if !self.session().await?.version.has_unplanned() {
            return Ok(Bytes::from_static(b"[]"));
        }
        let moves = records(moves)?;
        let unplanned = moves.iter().filter(|one| {
            one.get("state").is_some_and(|state| state == "done") && is_unplanned(one)
        });
        let ids = unplanned.filter_map(|one| id(one.get("id")?)).collect();
        let fields = ["move_id", "quantity_product_uom"];
        self.of("stock.move.line", ("move_id", &ids), &fields).await
    }

    /// One page of `sale.order`: sales that changed since a time, or whose delivery did. Sales of other channels are
    /// left out.
    pub async fn sales(
        &self,
        known: &Known,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let since = since(since_ms);
        let changed = [
            json!("|"),
            json!(["write_date", ">=", since]),
            json!(["order_line.move_ids.write_date", ">=", since]),
        ];
        let domain = [&changed[..], &not_mirrored(&known.mirrored, "")].concat();
        self.page("sale.order", &domain, &sale_fields(known), page, SALES).await
    }

    /// One sale: a list with one `sale.order`, or an empty one.
    pub async fn sale(&self, known: &Known, id: &str) -> Result<Bytes, ApiError> {
        let id: u64 =
            id.parse().map_err(|_| ApiError::Refused("a sale's id is a number".into()))?;
        self.by_id("sale.order", &[id].into(), &sale_fields(known)).await
    }

    /// All records that are needed to parse some sales. Each list is read once for all of them, one list after the
    /// other.
    pub async fn lists(&self, orders: Bytes) -> Result<SaleLists<Bytes>, ApiError> {
        let version = self.session().await?.version;
        let unit = version.sale_unit();
        let fields = ["order_id", "product_id", unit, "product_uom_qty"];
        let sales = named(&orders, "id")?;
        let lines = self.of("sale.order.line", ("order_id", &sales), &fields).await?;
        let products = named(&lines, "product_id")?;
        let products = self.by_id("product.product", &products, &["type", "uom_id"]).await?;
        let mut units = named(&lines, unit)?;
        units.extend(named(&products, "uom_id")?);
        // If all lines use the same unit, nothing needs to be converted.
        let units = if units.len() > 1 { units } else { BTreeSet::new() };
        let units = self.by_id("uom.uom", &units, &[version.unit_factor()]).await?;
        let mut fields = move_fields(version);
        fields.extend(version.last_location());
        fields.push("move_dest_ids");
        let moves = self.of("stock.move", ("sale_line_id", &named(&lines, "id")?), &fields).await?;
        let picked = self.picked(&moves).await?;
        Ok(SaleLists { orders, lines, products, units, moves, picked })
    }

    /// Records by their ids, archived or not.
    pub(super) async fn by_id(
        &self,
        model: &str,
        ids: &BTreeSet<u64>,
        fields: &[&str],
    ) -> Result<Bytes, ApiError> {
        self.of(model, ("id", ids), fields).await
    }

    /// Records that refer to one of these ids in a field.
    async fn of(
        &self,
        model: &str,
        (field, ids): (&str, &BTreeSet<u64>),
        fields: &[&str],
    ) -> Result<Bytes, ApiError> {
        if ids.is_empty() {
            return Ok(Bytes::from_static(b"[]"));
        }
        let asked = json!({
            "domain": [[field, "in", ids]], "fields": fields, "context": { "active_test": false },
        });
        self.search(model, &asked).await
    }

    /// One page of `stock.quant`: the whole stock of some products in internal locations. `next` leads to the next
    /// products. Stock that is gone has no record.
    pub async fn quants(&self, page: Option<&str>) -> Result<ChangesPage, ApiError> {
        let products = self.page("product.product", &[], &["id"], page, PRODUCTS).await?;
        let ids: Vec<Value> =
            records(&products.body)?.iter().filter_map(|one| one.get("id").cloned()).collect();
        let asked = json!({
            "domain": [["location_id.usage", "=", "internal"], ["product_id", "in", ids]],
            "fields": ["product_id", "location_id", "quantity", "write_date"],
            "order": "id",
        });
        let body = self.search("stock.quant", &asked).await?;
        Ok(ChangesPage { body, next: products.next })
    }

    /// Records in the order of their ids. A page is named by the last id before it.
    async fn page(
        &self,
        model: &str,
        domain: &[Value],
        fields: &[&str],
        page: Option<&str>,
        limit: usize,
    ) -> Result<ChangesPage, ApiError> {
        let after = page.map(str::parse::<u64>).transpose();
        let after = after.map_err(|_| ApiError::Refused("no such page".into()))?;
        let mut domain = domain.to_vec();
        domain.extend(after.map(|id| json!(["id", ">", id])));
        let asked = json!({
            "domain": domain, "fields": fields, "order": "id", "limit": limit,
            // An archived product may still have stock.
            "context": { "active_test": false },
        });
        let body = self.search(model, &asked).await?;
        let records = records(&body)?;
        check_page(records.len(), limit)?;
        let last = records.last().and_then(|record| record.get("id")?.as_u64());
        let next = last.filter(|_| records.len() >= limit).map(|id| id.to_string());
        Ok(ChangesPage { body, next })
    }
}

/// The fields of a move.
fn move_fields(version: Version) -> Vec<&'static str> {
    [version.done_units()].into_iter().chain(MOVE).collect()
}

/// The fields of a sale, with those that identify the sales of other channels.
fn sale_fields(known: &Known) -> Vec<&str> {
    let marks = known.mirrored.keys().map(String::as_str);
    let fields = ["name", "state", "order_line", "write_date"].into_iter().chain(marks);
    fields.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Terms that exclude moves which other channels report themselves: units that their sales took out of the ledger's
/// locations, units that were put back from packing, and returns by customers. Other moves of such sales, such as those
/// from a supplier, are only known to Odoo.
fn told_here(known: &Known) -> Vec<Value> {
    let path = "sale_line_id.order_id.";
    let mut telling = known.mirrored.clone();
    telling.retain(|field, _| !known.returns.contains(field));
    let own = known.own_locations();
    let stays = vec![
        json!("&"),
        json!(["location_dest_id", "in", own]),
        json!("|"),
        json!(["location_id", "in", own]),
        json!(["location_id.usage", "not in", ["internal", "transit"]]),
    ];
    let returned = vec![json!(["location_id", "not in", known.customers])];
    let others = [(stays, &known.mirrored), (returned, &telling)].map(|(counts, marks)| {
        let own = not_mirrored(marks, path);
        if own.is_empty() { own } else { [&[json!("|")][..], &counts, &own].concat() }
    });
    let both = if others.iter().any(Vec::is_empty) { None } else { Some(json!("&")) };
    let terms: Vec<Value> = both.into_iter().chain(others.into_iter().flatten()).collect();
    if terms.is_empty() {
        return terms;
    }
    let ordered = [json!("|"), json!(["sale_line_id", "=", false])];
    [&ordered[..], &terms].concat()
}

/// Terms that exclude sales that were copied from other channels. `path` leads from the record to the sale.
fn not_mirrored(marks: &BTreeMap<String, String>, path: &str) -> Vec<Value> {
    let marks = marks.iter().map(|(field, start)| {
        let field = format!("{path}{field}");
        if start.is_empty() {
            return json!([field, "!=", false]);
        }
        let start = start.replace('\\', r"\\").replace('%', r"\%").replace('_', r"\_");
        json!([field, "=like", format!("{start}%")])
    });
    let operators = (0..marks.len()).map(|nth| json!(if nth == 0 { "!" } else { "|" }));
    operators.chain(marks).collect()
}

/// The id of another record. An answer adds its name, and has `false` if there is none.
pub(super) fn id(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.get(0)?.as_u64())
}

/// The ids that some records refer to in a field.
pub(super) fn named(body: &[u8], field: &str) -> Result<BTreeSet<u64>, ApiError> {
    Ok(records(body)?.iter().filter_map(|record| id(record.get(field)?)).collect())
}

fn records(body: &[u8]) -> Result<Vec<Value>, ApiError> {
    serde_json::from_slice(body)
        .map_err(|_| ApiError::Unreadable("it is no list of records".into()))
}

/// A time in Odoo's format: UTC without a time zone.
fn since(ms: u64) -> String {
    clock::rfc3339(ms).chars().take(19).collect::<String>().replace('T', " ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::odoo::OdooSettings;
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    fn known(mirrored: &[(&str, &str)]) -> Known {
        let marks = mirrored.iter().map(|(field, start)| ((*field).into(), (*start).into()));
        let locations = [(8, "main".into())].into();
        Known { locations, customers: [5].into(), mirrored: marks.collect(), ..Known::default() }
    }

    fn odoo(fake: &Fake) -> Odoo {
        let (base_url, database) = (fake.url.clone(), Some("shop".into()));
        Odoo::of_version(OdooSettings { base_url, key: "key".into(), database, login: None }, 19)
    }

    /// Without an end of its pages, a poll goes on forever. With positions instead of ids, it skips records.
    #[tokio::test]
    async fn pages_follow_the_ids() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            let domain = asked.json()["domain"].as_array().unwrap().clone();
            let after = domain
                .iter()
                .find(|part| part[0] == "id")
                .map_or(0, |part| part[2].as_u64().unwrap());
            let records: Vec<_> =
                (after + 1..=700).take(500).map(|id| json!({ "id": id })).collect();
            reply_with(200, json!(records).to_string())
        })
        .await;
        let (odoo, known) = (odoo(&fake), known(&[]));
        let first = odoo.moves(&known, (1_000, LATE_MS + 5_000), None).await.unwrap();
        assert_eq!(first.next.as_deref(), Some("500"));
        let second = odoo.moves(&known, (1_000, LATE_MS + 5_000), Some("500")).await.unwrap();
        assert_eq!((records(&second.body).unwrap().len(), second.next), (200, None));
        assert!(matches!(odoo.moves(&known, (0, 0), Some("x")).await, Err(ApiError::Refused(_))));
        let asked = &fake.asked()[1];
        assert_eq!(asked.method, "POST");
        assert_eq!(asked.target, "/json/2/stock.move/search_read");
        assert_eq!(asked.header("authorization"), "Bearer key");
        assert_eq!(asked.header("x-odoo-database"), "shop");
        let domain = json!([
            ["state", "=", "done"],
            ["write_date", ">=", "1970-01-01 00:00:01"],
            ["date", ">=", "1970-01-01 00:00:05"],
            ["id", ">", 500]
        ]);
        assert_eq!(asked.json()["domain"], domain);
        assert_eq!(asked.json()["order"], "id");
        let fields = asked.json()["fields"].as_array().unwrap().clone();
        for needed in ["product_qty", "product_uom_qty", "sale_line_id"] {
            assert!(fields.contains(&json!(needed)), "{needed}");
        }
    }

    /// A shop reports its own shipments and returns. If Odoo reported a return as well, its units would be on sale
    /// twice. If nobody reported it, they would never be sold again.
    #[tokio::test]
    async fn what_other_channels_tell_is_left_out() {
        let fake = Fake::always(200, "[]").await;
        let mut known = known(&[("amazon_order_ref", ""), ("client_order_ref", "50%_")]);
        let domain = |nth: usize| fake.asked()[nth].json()["domain"].as_array().unwrap().clone();
        let of = |path: &str| {
            let amazon = json!([format!("{path}amazon_order_ref"), "!=", false]);
            (amazon, json!([format!("{path}client_order_ref"), "=like", r"50\%\_%"]))
        };
        odoo(&fake).sales(&known, 1_000, None).await.unwrap();
        let (amazon, shop) = of("");
        assert_eq!(json!(domain(0)[3..]), json!(["!", "|", amazon, shop]));

        let (amazon, shop) = of("sale_line_id.order_id.");
        let ordered = json!(["sale_line_id", "=", false]);
        let (to, from) =
            (json!(["location_dest_id", "in", [8]]), json!(["location_id", "not in", [5]]));
        let inside = json!(["location_id", "in", [8]]);
        let outside = json!(["location_id.usage", "not in", ["internal", "transit"]]);
        odoo(&fake).moves(&known, (1_000, 0), None).await.unwrap();
        let both = json!([
            "|", ordered, "&", "|", "&", to, "|", inside, outside, "!", "|", amazon, shop, "|",
            from, "!", "|", amazon, shop
        ]);
        assert_eq!(json!(domain(1)[3..]), both);
        known.returns.insert("amazon_order_ref".into());
        odoo(&fake).moves(&known, (1_000, 0), None).await.unwrap();
        let both = both.as_array().unwrap();
        assert_eq!(
            json!(domain(2)[3..]),
            json!([&both[..14], &[from, json!("!"), shop.clone()]].concat())
        );
        known.returns.insert("client_order_ref".into());
        odoo(&fake).moves(&known, (1_000, 0), None).await.unwrap();
        assert_eq!(json!(domain(3)[3..]), json!([&both[..2], &both[3..13]].concat()));
    }

    /// "1 pack of six" is six units. The size of a pack is read only if there is one, and so are the lines of unplanned
    /// moves.
    #[tokio::test]
    async fn what_is_needed_is_asked_for_all_sales_at_once() {
        let of = async |unit: u64, demand: f64| {
            let fake = Fake::start(move |asked: FakeRequest| async move {
                let answer = match asked.target.split('/').nth(3).unwrap() {
                    "sale.order.line" => json!([{ "id": 70, "product_id": [3, "A"],
                        "product_uom_id": [unit, "U"] }]),
                    "product.product" => json!([{ "id": 3, "uom_id": [1, "Units"] }]),
                    "stock.move" => json!([{ "id": 9, "state": "done", "product_qty": demand,
                        "product_uom_qty": demand }]),
                    _ => json!([{ "id": 1, "factor": 1.0 }, { "id": 6, "factor": 6.0 }]),
                };
                reply_with(200, answer.to_string())
            })
            .await;
            let orders = Bytes::from_static(br#"[{"id":7},{"id":8}]"#);
            let lists = odoo(&fake).lists(orders).await.unwrap();
            let count = |list: &Bytes| records(list).unwrap().len();
            let asked = fake.asked();
            let asked = asked.iter().map(|asked| asked.json()["domain"][0].clone());
            (count(&lists.units), count(&lists.picked), asked.collect::<Vec<_>>())
        };
        let lines = json!(["order_id", "in", [7, 8]]);
        let (products, units) = (json!(["id", "in", [3]]), json!(["id", "in", [1, 6]]));
        let (moves, picked) = (json!(["sale_line_id", "in", [70]]), json!(["move_id", "in", [9]]));
        let all = vec![lines.clone(), products.clone(), units, moves.clone(), picked];
        assert_eq!(of(6, 0.0).await, (2, 2, all));
        assert_eq!(of(1, 2.0).await, (0, 0, vec![lines, products, moves]));
    }

    /// A part of a product's stock must not count as all of it.
    #[tokio::test]
    async fn stock_is_asked_for_by_whole_products() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            let products: Vec<_> = (1..=200).map(|id| json!({ "id": id })).collect();
            let is_product = asked.target.contains("product.product");
            reply_with(200, if is_product { json!(products).to_string() } else { "[]".into() })
        })
        .await;
        let listed = odoo(&fake).quants(None).await.unwrap();
        assert_eq!(listed.next.as_deref(), Some("200"));
        let asked = fake.asked()[1].json();
        assert_eq!(asked["domain"][1][2].as_array().unwrap().len(), 200);
        assert_eq!(asked.get("limit"), None);
    }

    /// A sale that cannot be read must not count as deleted.
    #[tokio::test]
    async fn a_sale_is_asked_for_by_its_number() {
        let fake = Fake::always(404, r#"{"name":"werkzeug.exceptions.NotFound"}"#).await;
        let known = known(&[("client_order_ref", "SHOP-")]);
        assert!(matches!(odoo(&fake).sale(&known, "7;").await, Err(ApiError::Refused(_))));
        assert_eq!(odoo(&fake).sale(&known, "7").await, Err(ApiError::NotFound));
        let asked = fake.asked()[0].json();
        assert!(asked["fields"].as_array().unwrap().contains(&json!("client_order_ref")));
    }
}
