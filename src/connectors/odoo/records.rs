//! Reads lists of records of an Odoo database.
//!
//! A page begins after the id of the last record before it, and not at a position. So a record that changes between two
//! pages stays where it is, and none is skipped. The next poll finds changes on pages that were already read. It must
//! begin some minutes before this one did, because Odoo stamps a change with the start of its transaction.
//!
//! No domain negates a term: Odoo would leave out the records whose field is empty.

use std::collections::BTreeSet;

use bytes::Bytes;
use runtime::clock;
use serde_json::{Value, json};
use types::erp::OrderDelivery;

use super::Odoo;
use super::version::Version;
use crate::api::{ApiError, ChangesPage, check_page};
use crate::erp::StockSelection;
use crate::odoo::parser::deliveries::DeliveryLists;
use crate::odoo::parser::kits::{KitLists, LINE_VARIANTS, VARIANT, mixed_units};
use crate::odoo::parser::sales::{REFERENCES, SaleLists};
use crate::odoo::parser::{MoveSettings, is_unplanned};
use crate::paging::no_such_page;

/// Records on one page.
const PAGE: usize = 500;
/// Sales on one page. Their lines and moves are then read together.
pub(super) const SALES: usize = 50;
/// Deliveries that are read at once.
pub(super) const DELIVERIES: usize = 200;

/// The fields of a `stock.move`, without the moved units.
const MOVE: [&str; 13] = [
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
    "origin_returned_move_id",
    "date",
    "write_date",
];

impl Odoo {
    /// One page of `stock.move`: finished moves that changed since a time. Those from before the ledger counts are left
    /// out.
    pub(super) async fn moves(
        &self,
        since_ms: u64,
        counted_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let done = [
            json!(["state", "=", "done"]),
            json!(["write_date", ">=", since(since_ms)]),
            // Posting a bill late also changes the receipt of its goods.
            json!(["date", ">=", since(counted_ms)]),
        ];
        let fields = move_fields(self.session().await?.version);
        self.page("stock.move", &done, &fields, page, PAGE).await
    }

    /// The lines (`stock.move.line`) of those moves that nobody planned. They say what was moved.
    pub(super) async fn picked(&self, moves: &[u8]) -> Result<Bytes, ApiError> {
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

    /// One page of `sale.order`: sales that changed since a time, or whose delivery did.
    pub(super) async fn sales(
        &self,
        settings: &MoveSettings,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let since = since(since_ms);
        let changed = [
            json!("|"),
            json!(["write_date", ">=", since]),
            json!(["order_line.move_ids.write_date", ">=", since]),
        ];
        self.page("sale.order", &changed, &sale_fields(settings), page, SALES).await
    }

    /// One sale: a list with one `sale.order`, or an empty one.
    pub(super) async fn sale(&self, settings: &MoveSettings, id: u64) -> Result<Bytes, ApiError> {
        self.sales_by_id(settings, &[id].into()).await
    }

    /// The sales with these ids.
    pub(super) async fn sales_by_id(
        &self,
        settings: &MoveSettings,
        ids: &BTreeSet<u64>,
    ) -> Result<Bytes, ApiError> {
        self.by_id("sale.order", ids, &sale_fields(settings)).await
    }

    /// All records that are needed to parse some sales. Each list is read once for all of them, one list after the
    /// other.
    pub(super) async fn sale_lists(&self, orders: Bytes) -> Result<SaleLists<Bytes>, ApiError> {
        let fields = ["order_id", "product_id", "product_uom_qty"];
        let lines =
            self.of("sale.order.line", ("order_id", &named(&orders, "id")?), &fields).await?;
        let fields = order_move_fields(self.session().await?.version);
        let moves = self.of("stock.move", ("sale_line_id", &named(&lines, "id")?), &fields).await?;
        let picked = self.picked(&moves).await?;
        Ok(SaleLists { orders, lines, moves, picked })
    }

    /// One page of the moves of deliveries that changed since a time, with the field `origin`.
    pub(super) async fn delivery_moves(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let changed = [
            json!(["origin", "=like", format!("{}%", OrderDelivery::PREFIX)]),
            json!(["write_date", ">=", since(since_ms)]),
        ];
        self.page("stock.move", &changed, &["origin", "write_date"], page, DELIVERIES).await
    }

    /// All records that are needed to parse the deliveries with these names.
    pub(super) async fn delivery_lists(
        &self,
        names: &[String],
    ) -> Result<DeliveryLists<Bytes>, ApiError> {
        let mut fields = order_move_fields(self.session().await?.version);
        fields.push("picking_id");
        let moves = self.find("stock.move", json!([["origin", "in", names]]), &fields).await?;
        let picked = self.picked(&moves).await?;
        let domain =
            json!(["|", ["id", "in", named(&moves, "picking_id")?], ["name", "in", names]]);
        let fields = ["name", "state", "picking_type_id", "picking_type_code"];
        let transfers = self.find("stock.picking", domain, &fields).await?;
        Ok(DeliveryLists { moves, picked, transfers })
    }

    /// All records that are needed to parse the kits.
    pub(super) async fn kit_lists(&self) -> Result<KitLists<Bytes>, ApiError> {
        let request = json!({
            "domain": [["type", "=", "phantom"]], "order": "sequence, product_id, id",
            "fields": ["product_tmpl_id", "product_id", "product_qty", "product_uom_id"],
        });
        let bills = self.search("mrp.bom", &request).await?;
        let fields = ["bom_id", "product_id", "product_qty", "product_uom_id", LINE_VARIANTS];
        let lines = self.of("mrp.bom.line", ("bom_id", &named(&bills, "id")?), &fields).await?;
        let (templates, parts) = (named(&bills, "product_tmpl_id")?, named(&lines, "product_id")?);
        let version = self.session().await?.version;
        let fields = ["default_code", "product_tmpl_id", "uom_id", version.storable(), VARIANT];
        let domain = json!(["|", ["product_tmpl_id", "in", templates], ["id", "in", parts]]);
        let products = self.find("product.product", domain, &fields).await?;
        let lists = records(&lines)?;
        let values = lists.iter().filter_map(|line| line.get(LINE_VARIANTS)?.as_array());
        let values = values.flatten().filter_map(Value::as_u64).collect();
        let values =
            self.by_id("product.template.attribute.value", &values, &["attribute_id"]).await?;
        let units = mixed_units([&bills, &lines, &products]).map_err(ApiError::Unreadable)?;
        let units = self.by_id("uom.uom", &units, &[version.unit_size()]).await?;
        Ok(KitLists { bills, lines, products, values, units })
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
    pub(super) async fn of(
        &self,
        model: &str,
        (field, ids): (&str, &BTreeSet<u64>),
        fields: &[&str],
    ) -> Result<Bytes, ApiError> {
        if ids.is_empty() {
            return Ok(Bytes::from_static(b"[]"));
        }
        self.find(model, json!([[field, "in", ids]]), fields).await
    }

    /// All records in a domain, archived or not.
    pub(super) async fn find(
        &self,
        model: &str,
        domain: Value,
        fields: &[&str],
    ) -> Result<Bytes, ApiError> {
        let request =
            json!({ "domain": domain, "fields": fields, "context": { "active_test": false } });
        self.search(model, &request).await
    }

    /// Some records of `product.product`.
    pub(super) async fn products(
        &self,
        selection: &StockSelection,
    ) -> Result<ChangesPage, ApiError> {
        let fields = ["default_code", "active", self.session().await?.version.storable()];
        match selection {
            StockSelection::Products(ids) => {
                let body = self.by_id("product.product", ids, &fields).await?;
                Ok(ChangesPage { body, next: None })
            }
            StockSelection::Page { after, size } => {
                let after = after.map(|id| id.to_string());
                self.page("product.product", &[], &fields, after.as_deref(), *size).await
            }
        }
    }

    /// Records in the order of their ids. A page is named by the last id before it.
    pub(super) async fn page(
        &self,
        model: &str,
        domain: &[Value],
        fields: &[&str],
        page: Option<&str>,
        limit: usize,
    ) -> Result<ChangesPage, ApiError> {
        let after = page.map(str::parse::<u64>).transpose();
        let after = after.map_err(|_| no_such_page())?;
        let mut domain = domain.to_vec();
        domain.extend(after.map(|id| json!(["id", ">", id])));
        let request = json!({
            "domain": domain, "fields": fields, "order": "id", "limit": limit,
            // An archived product may still have stock.
            "context": { "active_test": false },
        });
        let body = self.search(model, &request).await?;
        let records = records(&body)?;
        check_page(records.len(), limit)?;
        let last = records.last().and_then(|record| record.get("id")?.as_u64());
        let next = if records.len() >= limit { last.map(|id| id.to_string()) } else { None };
        Ok(ChangesPage { body, next })
    }
}

pub(super) fn move_fields(version: Version) -> Vec<&'static str> {
    [version.done_units()].into_iter().chain(MOVE).collect()
}

/// The fields of a move of an order, which also say where its goods are bound for.
fn order_move_fields(version: Version) -> Vec<&'static str> {
    let more = version.last_location().into_iter().chain(["move_dest_ids"]);
    move_fields(version).into_iter().chain(more).collect()
}

/// The fields of a sale, with those that identify the sales of other channels.
fn sale_fields(settings: &MoveSettings) -> Vec<&str> {
    let marks = settings.mirrored.keys().map(String::as_str).chain(REFERENCES);
    let fields =
        ["name", "state", "order_line", "date_order", "write_date"].into_iter().chain(marks);
    fields.collect::<BTreeSet<_>>().into_iter().collect()
}

/// The id of another record. An answer adds its name, and has `false` if there is none.
pub(super) fn id(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.get(0)?.as_u64())
}

/// The ids that some records refer to in a field.
pub(super) fn named(body: &[u8], field: &str) -> Result<BTreeSet<u64>, ApiError> {
    Ok(records(body)?.iter().filter_map(|record| id(record.get(field)?)).collect())
}

/// The records of a list.
pub(super) fn records(body: &[u8]) -> Result<Vec<Value>, ApiError> {
    serde_json::from_slice(body)
        .map_err(|_| ApiError::Unreadable("it is no list of records".into()))
}

/// A time in Odoo's format: UTC without a time zone.
pub(super) fn since(ms: u64) -> String {
    clock::rfc3339(ms).chars().take(19).collect::<String>().replace('T', " ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::odoo::OdooSettings;
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    fn known(mirrored: &[(&str, &str)]) -> MoveSettings {
        let marks = mirrored.iter().map(|(field, start)| ((*field).into(), (*start).into()));
        let locations = [(8, "main".into())].into();
        MoveSettings {
            locations,
            customers: [5].into(),
            mirrored: marks.collect(),
            ..MoveSettings::default()
        }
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
        let odoo = odoo(&fake);
        let first = odoo.moves(1_000, 5_000, None).await.unwrap();
        assert_eq!(first.next.as_deref(), Some("500"));
        let second = odoo.moves(1_000, 5_000, Some("500")).await.unwrap();
        assert_eq!((records(&second.body).unwrap().len(), second.next), (200, None));
        assert!(matches!(odoo.moves(0, 0, Some("x")).await, Err(ApiError::Refused(_))));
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

    /// A part of a product's stock must not count as all of it.
    #[tokio::test]
    async fn stock_is_asked_for_by_whole_products() {
        let fake = Fake::start(|asked: FakeRequest| async move {
            let products: Vec<_> = (1..=200).map(|id| json!({ "id": id })).collect();
            let is_product = asked.target.contains("product.product");
            reply_with(200, if is_product { json!(products).to_string() } else { "[]".into() })
        })
        .await;
        let listed =
            odoo(&fake).products(&StockSelection::Page { after: None, size: 200 }).await.unwrap();
        assert_eq!(listed.next.as_deref(), Some("200"));
        odoo(&fake).quants(&known(&[]), &listed.body).await.unwrap();
        let asked = fake.asked()[1].json();
        assert_eq!(asked["domain"][0][2].as_array().unwrap().len(), 200);
        assert_eq!(asked.get("limit"), None);
    }

    /// A sale that cannot be read must not count as deleted.
    #[tokio::test]
    async fn a_sale_is_asked_for_with_its_marks() {
        let fake = Fake::always(404, r#"{"name":"werkzeug.exceptions.NotFound"}"#).await;
        let settings = known(&[("team_id", "Shopify")]);
        assert_eq!(odoo(&fake).sale(&settings, 7).await, Err(ApiError::NotFound(None)));
        let asked = fake.asked()[0].json();
        assert!(asked["fields"].as_array().unwrap().contains(&json!("team_id")));
    }
}
