//! `/v1/incoming`: the goods of purchase orders and transfers that are on their way, their terms and their destinations.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use axum::http::HeaderMap;
use sheets::name::folded;
use sheets::{Hint, Reading};
use state::changes::{ChangeKind, PurchaseTerms, Receipt, ReceivedLine};
use state::limits::NAME_LEN_MAX;
use state::{Data, Id};

use super::chunks::{Lined, Plan, PlannedRows};
use super::receipt::known_as;
use super::run::Import;
use context::http::extract::{Json, Query};
use context::http::view;
use context::{AdminApi, Problem, changes};
use schema::changes::{
    ArrivalQuery, ImportQuery, Imported, IncomingGoods, IncomingQuery, ReceiptQuery,
};
use schema::orders::OrderedProduct;
use schema::page::{ListPage, Paging};

/// SKUs that an item of the list names.
const PRODUCTS_MAX: usize = 50;

/// The terms of a purchase order. Without a document, they are those of its last file that is not undone.
pub(super) fn terms(data: &Data, reference: &str) -> PurchaseTerms {
    if let Some(document) = data.changes.documents.get(reference) {
        return document.header.terms.clone();
    }
    let standing = data.changes.by_id().values().filter(|change| change.undo.is_none());
    let last = standing
        .map(|change| &change.header)
        .rfind(|header| header.kind == ChangeKind::Receipt && header.references == [reference]);
    last.map(|header| header.terms.clone()).unwrap_or_default()
}

/// The terms after a further file.
pub(super) fn new_terms(
    data: &Data,
    reference: &str,
    request: &ReceiptQuery,
) -> Result<PurchaseTerms, Problem> {
    let due = request.due.as_deref().map(str::parse::<jiff::civil::Date>).transpose();
    let due = due.map_err(|_| Problem::invalid_field("due", "write a day, such as 2027-01-31"))?;
    if request.supplier.as_ref().is_some_and(|name| name.len() > NAME_LEN_MAX) {
        return Err(Problem::invalid_field("supplier", format!("at most {NAME_LEN_MAX} bytes")));
    }
    let terms = terms(data, reference);
    Ok(PurchaseTerms {
        supplier: request.supplier.clone().or(terms.supplier),
        due: due.map(|day| day.to_string()).or(terms.due),
    })
}

/// The locations for which the goods of a reference were ordered.
pub(super) struct Destinations<'a> {
    data: &'a Data,
    reference: &'a str,
    receipt: &'a Receipt,
    /// The location of a SKU that was not ordered.
    default_location: Id,
}

impl<'a> Destinations<'a> {
    pub(super) fn of(data: &'a Data, reference: &'a str, receipt: &'a Receipt) -> Self {
        let ordered = receipt.lines.iter().filter(|(_, line)| line.expected.is_some());
        let mut all: BTreeSet<Id> = ordered.map(|((_, location), _)| location.into()).collect();
        if all.is_empty() {
            // A transfer has no file.
            for_each(data, |_, location, under, _| {
                all.extend((under == reference).then(|| location.clone()));
            });
        }
        let only = if all.len() == 1 { all.pop_first() } else { None };
        let default_location = only.unwrap_or_else(|| data.default_location().into());
        Self { data, reference, receipt, default_location }
    }

    /// The location of a row that names none.
    pub(super) fn of_sku(&self, sku: &str, reading: &mut Reading) -> Result<String, String> {
        let default = self.data.default_location();
        let levels = self.data.stock.get(sku).into_iter().flat_map(|stock| stock.levels.iter());
        let awaited = levels.filter(|(at, level)| {
            let line = self.receipt.lines.get(&(sku.into(), at.to_string()));
            level.incoming.contains_key(self.reference)
                || line.is_some_and(|line| line.expected.is_some())
        });
        let awaited: Vec<Id> = awaited.map(|(at, _)| at).collect();
        // A repeated file must not put its goods at a second location.
        let has_line = |at: &str| self.receipt.lines.contains_key(&(sku.into(), at.into()));
        let location = match awaited.as_slice() {
            [] if has_line(default) && !has_line(&self.default_location) => default,
            [] => &self.default_location,
            [only] => only,
            several if several.iter().any(|at| at == default) => default,
            several => {
                reading.hints.insert(Hint::Location);
                return Err(format!(
                    "{sku:?} was ordered for {several:?}: say where it has arrived"
                ));
            }
        };
        if location != default || awaited.len() > 1 {
            reading.assume(format!("goods that were ordered for {location:?} are received there"));
        }
        Ok(location.into())
    }
}

/// Calls `each` with the SKU, the location, the reference and the units of all goods that a person can receive.
fn for_each(data: &Data, mut each: impl FnMut(&Id, &Id, Id, i64)) {
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            for (reference, units) in level.incoming {
                if data.check_writable(&location).is_ok() {
                    each(sku, &location, reference, units);
                }
            }
        }
    }
}

/// A reference, in the letter case of its earlier files or of its goods on their way.
pub(super) fn spelling(data: &Data, reference: &str) -> Id {
    let existing = known_as(data, reference);
    let mut found = None;
    if data.receipt(existing).is_none() {
        for_each(data, |_, _, under, _| {
            if under == existing || found.is_none() && folded(&under).eq(folded(existing)) {
                found = Some(under);
            }
        });
    }
    found.unwrap_or_else(|| existing.into())
}

/// The purchase orders and transfers whose goods are on their way, by reference and location.
#[utoipa::path(get, path = "/v1/incoming", operation_id = "list_incoming", tag = "changes", params(IncomingQuery, Paging),
    responses((status = 200, body = ListPage<IncomingGoods>)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Query(request): Query<IncomingQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<IncomingGoods>>, Problem> {
    let position = |cursor| serde_json::from_slice::<(Id, Id)>(&hex::decode(cursor).ok()?).ok();
    let after = paging
        .cursor
        .as_deref()
        .map(|cursor| position(cursor).ok_or_else(view::no_cursor))
        .transpose()?;
    let page = admin.read_state(move |frozen, _| {
        let mut sums: BTreeMap<(Id, Id), IncomingGoods> = BTreeMap::new();
        for_each(&frozen.data, |sku, location, reference, units| {
            let sum = sums.entry((reference, location.clone())).or_default();
            (sum.lines, sum.units) = (sum.lines + 1, sum.units.saturating_add(units));
            if sum.master.is_none() {
                sum.master = frozen.data.master_of(sku, location).map(Into::into);
            }
            if sum.products.len() < PRODUCTS_MAX {
                let name = frozen.data.description(sku).name;
                sum.products.push(OrderedProduct { sku: sku.to_string(), name, units });
            }
        });
        sums.retain(|key, _| {
            Some(key) > after.as_ref()
                && request.reference.as_ref().is_none_or(|reference| *reference == key.0)
        });
        let last =
            if sums.len() > paging.limit() { sums.keys().nth(paging.limit() - 1) } else { None };
        let next = last.and_then(|last| serde_json::to_vec(last).ok()).map(hex::encode);
        let items = sums.into_iter().take(paging.limit()).map(|((reference, at), mut sum)| {
            sum.products.sort_by(|one, other| one.sku.cmp(&other.sku));
            let PurchaseTerms { supplier, due } = terms(&frozen.data, &reference);
            IncomingGoods { reference: reference.into(), location: at.into(), supplier, due, ..sum }
        });
        Ok(ListPage { items: items.collect(), next })
    });
    page.await.map(Json)
}

/// Receives all goods that are on their way under a reference, each at its location. That is a change, which can be undone.
#[utoipa::path(post, path = "/v1/incoming/arrived", operation_id = "receive_incoming", tag = "changes",
    params(ArrivalQuery, ImportQuery),
    responses((status = 200, body = Imported), (status = 404, description = "Nothing is on its way", body = Problem),
        (status = 409, description = "The ledger refuses a line, and nothing was recorded", body = Problem)))]
pub(super) async fn arrived(
    State(admin): State<AdminApi>,
    Query(request): Query<ArrivalQuery>,
    Query(query): Query<ImportQuery>,
    headers: HeaderMap,
) -> Result<Json<Imported>, Problem> {
    let query = ImportQuery { name: query.name.or(Some(request.reference.clone())), ..query };
    let import = Import::without_file(&admin, query, changes::token(&headers)?).await?;
    import.run(move |data| rest(data, &request)).await.map(Json)
}

/// The plan that receives the open units. Two requests at once choose the same name for that delivery, so it counts once.
fn rest(data: &Data, request: &ArrivalQuery) -> Result<Plan, Problem> {
    let open = |reference: &str| {
        let mut rows = Vec::new();
        for_each(data, |sku, location, under, units| {
            if under == reference && request.location.as_ref().is_none_or(|at| at == location) {
                rows.push(ReceivedLine {
                    sku: sku.to_string(),
                    location: location.to_string(),
                    expected: None,
                    arrived: Some(units),
                });
            }
        });
        (!rows.is_empty()).then(|| (reference.to_string(), rows))
    };
    let found = open(&request.reference).or_else(|| open(&spelling(data, &request.reference)));
    let missing =
        || Problem::missing(format!("nothing is on its way under {:?}", request.reference));
    let (reference, rows) = found.ok_or_else(missing)?;
    let receipt = data.receipt(&reference).unwrap_or_default();
    let used: BTreeSet<&String> =
        receipt.lines.values().flat_map(|line| line.arrived.keys()).collect();
    let mut names = (1..=used.len() + 1).map(|number| format!("all arrived {number}"));
    let delivery = names.find(|name| !used.contains(name)).unwrap_or_default();
    let digest = connectors::key(&cluster::codec::encode(&(&reference, &delivery, &rows)));
    let lines = (1..).zip(rows).map(|(line, row)| Lined { line, row }).collect();
    Ok(Plan {
        terms: terms(data, &reference),
        is_of_state: true,
        references: Vec::from_iter((!reference.is_empty()).then(|| reference.clone())),
        ..Plan::new(PlannedRows::Receipt { reference, delivery, lines }, digest)
    })
}
