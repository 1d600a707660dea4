//! An Odoo database as the source of a channel's changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use parsing::kits::Kit;
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, time};
use serde_json::{Value, json};
use types::Millis;
use types::erp::{ErpFact, OrderDelivery};
use types::fact::Fact;
use types::limits::LATE_MS;

use super::deliveries::Warehouse;
use super::probe::sale_lines;
use super::records::{DELIVERIES, SALES, records, since};
use super::{Odoo, named};
use crate::api::ApiError;
use crate::erp::{ChangedRecord, ProductCodes, StockPage, StockSelection};
use crate::odoo::parser::deliveries::{self, Delivery};
use crate::odoo::parser::sales::{self, Sale};
use crate::odoo::parser::{MOVE_ID, MoveSettings, kits, names_new_location, poll, stock};
use crate::paging::no_such_page;
use crate::source::CountedSince;

/// A database with its settings.
pub struct OdooErp {
    pub(crate) odoo: Odoo,
    pub(super) settings: MoveSettings,
    pub(crate) counted_since: CountedSince,
    /// The warehouses that ship from the ledger's locations, once they were needed.
    pub(super) warehouses: Mutex<BTreeMap<String, Warehouse>>,
}

impl OdooErp {
    /// Creates it without a call.
    #[must_use]
    pub fn new(odoo: Odoo, settings: MoveSettings) -> Self {
        Self { odoo, settings, counted_since: Arc::new(|| 0), warehouses: Mutex::default() }
    }

    /// Reads the locations.
    pub(crate) async fn prepare(&self) -> Result<(), ApiError> {
        self.odoo.read_locations(&self.settings).await
    }

    /// One sale by its id, or the sale or the delivery of a move.
    pub(crate) async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        self.odoo.check_locations(&self.settings).await?;
        let of_move = id.strip_prefix(MOVE_ID);
        let number = of_move.unwrap_or(id).parse();
        let mut id = number.map_err(|_| ApiError::Refused("a sale's id is a number".into()))?;
        if of_move.is_some() {
            let moves =
                self.odoo.by_id("stock.move", &[id].into(), &["origin", "sale_line_id"]).await?;
            if let Some(delivery) = self.deliveries(&delivery_names(&moves)?).await?.pop() {
                return Ok(Some(delivery.record));
            }
            let lines = named(&moves, "sale_line_id")?;
            let lines = self.odoo.by_id("sale.order.line", &lines, &["order_id"]).await?;
            let Some(sale) = named(&lines, "order_id")?.pop_first() else { return Ok(None) };
            id = sale;
        }
        Ok(self.sale(id, Millis::MAX).await?.map(|sale| sale.order))
    }

    async fn sale(&self, id: u64, newer_ms: u64) -> Result<Option<Sale>, ApiError> {
        let order = self.odoo.sale(&self.settings, id).await?;
        self.read(order, newer_ms).await?.pop().transpose().map_err(ApiError::Unreadable)
    }

    async fn read(
        &self,
        orders: Bytes,
        newer_ms: u64,
    ) -> Result<Vec<Result<Sale, String>>, ApiError> {
        let lists = self.odoo.sale_lists(orders).await?;
        sales::read(&lists, &self.settings, newer_ms).map_err(ApiError::Unreadable)
    }

    /// The deliveries with these names.
    pub(super) async fn deliveries(&self, names: &[String]) -> Result<Vec<Delivery>, ApiError> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let lists = self.odoo.delivery_lists(names).await?;
        deliveries::read(names, &lists, &self.settings).map_err(ApiError::Unreadable)
    }

    /// The sales and deliveries with these ids, as far as Odoo has them.
    pub(super) async fn orders(
        &self,
        ids: &[String],
    ) -> Result<BTreeMap<String, ParseResult>, ApiError> {
        self.prepare().await?;
        let (names, sales): (Vec<String>, Vec<String>) =
            ids.iter().cloned().partition(|id| OrderDelivery::order_of(id).is_some());
        let deliveries = self.deliveries(&names).await?.into_iter().zip(names);
        let deliveries = deliveries.filter(|(delivery, _)| !delivery.is_missing);
        let mut found: BTreeMap<String, ParseResult> =
            deliveries.map(|(delivery, name)| (name, delivery.record.understood)).collect();
        let sales = sales.iter().filter_map(|id| id.parse().ok()).collect();
        let listed = self.odoo.sales_by_id(&self.settings, &sales).await?;
        for (order, sale) in records(&listed)?.iter().zip(self.read(listed, Millis::MAX).await?) {
            let id = order.get("id").map(ToString::to_string).unwrap_or_default();
            found.insert(id, sale.map_err(ApiError::Unreadable)?.order.understood);
        }
        Ok(found)
    }

    /// Those of these deliveries that Odoo does not have. It tells nobody when one is deleted.
    pub async fn missing_deliveries(&self, names: &[String]) -> Result<Vec<String>, ApiError> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let moves =
            self.odoo.find("stock.move", json!([["origin", "in", names]]), &["origin"]).await?;
        let found = delivery_names(&moves)?;
        Ok(names.iter().filter(|name| found.binary_search(name).is_err()).cloned().collect())
    }

    pub async fn kits(&self) -> Result<Vec<Kit>, ApiError> {
        if !self.odoo.has_kits().await? {
            return Ok(Vec::new());
        }
        kits::read(&self.odoo.kit_lists().await?).map_err(ApiError::Unreadable)
    }

    /// Reads the records of the finished moves among `moves`, and of the sales and deliveries to which any of the moves
    /// belong.
    pub(super) async fn read_moves(
        &self,
        moves: &[ChangedRecord],
        since_ms: u64,
    ) -> Result<Vec<PolledRecord>, ApiError> {
        let Self { odoo, settings, .. } = self;
        let all: Vec<&Value> = moves.iter().map(|one| &one.fields).collect();
        if all.iter().any(|one| names_new_location(one, settings)) {
            self.prepare().await?;
        }
        let counted_ms = (self.counted_since)().saturating_sub(LATE_MS);
        let (counted, mut done) = (since(counted_ms), all.clone());
        done.retain(|one| {
            one.get("state").is_some_and(|state| state == "done")
                && one.get("date").and_then(Value::as_str) >= Some(counted.as_str())
        });
        let done = json!(done).to_string().into_bytes();
        let picked = odoo.picked(&done).await?;
        let mut found =
            poll::moves(&done, &picked, settings).map_err(ApiError::Unreadable)?.records;
        let lines = odoo.by_id("sale.order.line", &sale_lines(moves), &["order_id"]).await?;
        let sales: Vec<u64> = named(&lines, "order_id")?.into_iter().collect();
        for some in sales.chunks(SALES) {
            let ids: BTreeSet<u64> = some.iter().copied().collect();
            let listed = odoo.sales_by_id(settings, &ids).await?;
            found.extend(self.sales(&listed, since_ms.max(counted_ms)).await?.records);
        }
        let names = delivery_names(json!(all).to_string().as_bytes())?;
        for some in names.chunks(DELIVERIES) {
            let deliveries = self.deliveries(some).await?;
            found.extend(deliveries.into_iter().map(|delivery| delivery.record));
        }
        Ok(found)
    }

    /// Some products, and the id after which the next page begins.
    async fn products(&self, selection: &StockSelection) -> Result<(Bytes, Option<u64>), ApiError> {
        let listed = self.odoo.products(selection).await?;
        let next: Option<u64> = listed.next.and_then(|id| id.parse().ok());
        if matches!(selection, StockSelection::Page { after, .. } if next.is_some() && next <= *after)
        {
            return Err(ApiError::Unusable("a page of products repeats an earlier one".into()));
        }
        Ok((listed.body, next))
    }

    /// The codes on a page of all products.
    pub(super) async fn codes(
        &self,
        after: Option<u64>,
        size: usize,
    ) -> Result<ProductCodes, ApiError> {
        let (body, next) = self.products(&StockSelection::Page { after, size }).await?;
        let products = stock::codes(&records(&body)?).map_err(ApiError::Unreadable)?;
        Ok(ProductCodes { products, next })
    }

    /// The stock of some products.
    pub(super) async fn stock(&self, selection: &StockSelection) -> Result<StockPage, ApiError> {
        let (products, next) = self.products(selection).await?;
        let lists = self.odoo.stock_lists(&self.settings, products).await?;
        let read = stock::read(&lists, &self.settings).map_err(ApiError::Unreadable)?;
        let mut page = StockPage { next, ..StockPage::default() };
        for record in read.records {
            if let ParseResult::Facts(facts) = &record.understood
                && let [Fact::Erp(ErpFact::OnHand { rows, .. })] = facts.as_slice()
            {
                for row in rows {
                    let Ok(product) = row.listing.parse() else { continue };
                    page.products.entry(product).or_default().rows.push(row.clone());
                }
            } else {
                page.records.push(record);
            }
        }
        for quant in records(&lists.quants)? {
            let field = |name: &str| quant.get(name).and_then(super::id);
            let location = field("location_id").and_then(|id| self.settings.location(id));
            if let Some(product) = field("product_id").and_then(|id| page.products.get_mut(&id)) {
                product.recorded_at.extend(location.cloned());
            }
        }
        Ok(page)
    }

    /// One page of the changes: finished moves, then sales, then deliveries. `page` names the part, and
    /// the record before the page.
    pub(crate) async fn changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        let Self { odoo, settings, .. } = self;
        let (what, after) = page.and_then(|page| page.split_once(':')).unwrap_or(("moves", ""));
        let after = Some(after).filter(|after| !after.is_empty());
        let counted_ms = (self.counted_since)().saturating_sub(LATE_MS);
        let (read, next, then) = match what {
            "moves" => {
                // New locations can be created at any time.
                if after.is_none() {
                    self.prepare().await?;
                }
                let listed = odoo.moves(since_ms, counted_ms, after).await?;
                let picked = odoo.picked(&listed.body).await?;
                (poll::moves(&listed.body, &picked, settings), listed.next, Some("sales:"))
            }
            "sales" => {
                let listed = odoo.sales(settings, since_ms, after).await?;
                let page = self.sales(&listed.body, since_ms.max(counted_ms)).await?;
                (Ok(page), listed.next, Some("deliveries:"))
            }
            "deliveries" => {
                let listed = odoo.delivery_moves(since_ms, after).await?;
                let changed = self.deliveries(&delivery_names(&listed.body)?).await?;
                let page = RecordsPage {
                    records: changed.into_iter().map(|delivery| delivery.record).collect(),
                    next: None,
                    newest_ms: newest_ms(&records(&listed.body)?),
                };
                (Ok(page), listed.next, None)
            }
            _ => return Err(no_such_page()),
        };
        let next = next.map(|after| format!("{what}:{after}")).or(then.map(Into::into));
        Ok(RecordsPage { next, ..read.map_err(ApiError::Unreadable)? })
    }

    /// Reads the sales of a list. A sale that cannot be read even alone becomes a dead letter, and does not block the
    /// others.
    async fn sales(&self, listed: &[u8], newer_ms: u64) -> Result<RecordsPage, ApiError> {
        let orders = records(listed)?;
        let (mut all, mut parts, mut unread) = (Vec::new(), vec![orders.as_slice()], 0);
        while let Some(part) = parts.pop() {
            match self.read(Value::from(part).to_string().into(), newer_ms).await {
                // A sale that is too large may make the whole list fail, or take too long, and so may one that changes
                // meanwhile.
                Err(ApiError::Unreadable(_) | ApiError::Unreachable(_)) if part.len() > 1 => {
                    let (first, rest) = part.split_at(part.len() / 2);
                    parts.extend([rest, first]);
                }
                Err(ApiError::Unreadable(reason)) => {
                    unread += 1;
                    if unread == orders.len() && unread > 1 {
                        // Every sale is unreadable, so no single one is the cause.
                        return Err(ApiError::Unreadable(reason));
                    }
                    all.push(Err(reason));
                }
                sales => all.extend(sales?),
            }
        }
        let mut page = RecordsPage { newest_ms: newest_ms(&orders), ..RecordsPage::default() };
        for (order, sale) in orders.iter().zip(all) {
            let sale = match sale {
                Ok(sale) => Ok(Some(sale)),
                // The sale's lines may have changed after it was read.
                Err(_) => {
                    self.sale(order.get("id").and_then(Value::as_u64).unwrap_or(0), newer_ms).await
                }
            };
            match sale {
                Ok(Some(Sale { order, moves })) => {
                    page.records.extend([order].into_iter().chain(moves));
                }
                Ok(None) => {}
                Err(ApiError::Unreadable(reason)) => {
                    page.records.push(PolledRecord::order(order, Err(reason)));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(page)
    }
}

/// The names of the deliveries to which some moves belong, sorted.
fn delivery_names(moves: &[u8]) -> Result<Vec<String>, ApiError> {
    let moves = records(moves)?;
    let origins = moves.iter().filter_map(|one| one.get("origin")?.as_str());
    let names: BTreeSet<&str> =
        origins.filter(|origin| OrderDelivery::order_of(origin).is_some()).collect();
    Ok(names.into_iter().map(Into::into).collect())
}

/// The latest change of some records.
fn newest_ms(records: &[Value]) -> Option<u64> {
    records.iter().filter_map(|one| time::utc(one.get("write_date")?.as_str()?).ok()).max()
}
