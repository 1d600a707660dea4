//! The action of the pages `receive`, `count` and `changes`: a list or a file is previewed, and then booked.
//!
//! The node keeps nothing between the two steps. The form stays in the page, and sends its file again.

use askama::Template;
use axum::body::Bytes;
use axum::http::StatusCode;
use serde::Deserialize;

use super::changes;
use crate::filters::{self, address, counted, isolated, sentence};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::{ChosenFile, Visit};
use client::{ApiCall, calls};
use schema::changes::{
    FileLayout, FileQuery, ImportQuery, Imported, LayoutQuery, LocationQuery, MappingQuery,
    ReceiptDetails, ReceiptQuery, ReceiptUnits, StockImportQuery,
};
use schema::errors::worded_each;
use schema::locations::{LocationRole, LocationType};
use schema::problem::RequestOption;

/// Differences and lines that a preview shows.
pub(super) const ROWS_MAX: usize = 300;
/// The choice that a field has no column. No heading is a space.
const NO_COLUMN: &str = " ";
/// The choice that goods belong to no open order.
const NO_ORDER: &str = " ";

#[derive(Default, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a box or a button")]
struct ImportForm {
    /// `count`, or a kind of the API's imports.
    kind: String,
    list: String,
    /// The time at which each line of the list was written, in Unix milliseconds with commas between them.
    line_times: String,
    location: Option<String>,
    locations: Option<String>,
    sheet: Option<String>,
    encoding: Option<String>,
    counted_at: Option<String>,
    channel: Option<String>,
    reference: String,
    /// True if the goods are ordered, and have not arrived.
    ordered: bool,
    supplier: Option<String>,
    due: Option<String>,
    /// The open order that the goods belong to instead of `reference`, or [`NO_ORDER`].
    order: Option<String>,
    /// The name that the preview gave this partial receipt.
    delivery: Option<String>,
    new_skus: bool,
    skip_bad: bool,
    /// True for the button that books.
    book: bool,
}

/// The goods that have arrived under a reference before.
struct Earlier {
    units: i64,
    /// A name that no delivery of it has.
    next_delivery: String,
}

#[derive(Template)]
#[template(path = "files/preview.html")]
struct PreviewPart<'a> {
    visit: &'a Visit,
    form: &'a ImportForm,
    /// `None` for a list without a header.
    layout: Option<FileLayout>,
    earlier: Option<Earlier>,
    /// The open orders that the goods may belong to.
    offered: Vec<String>,
    /// The preview, or the reason why the file cannot be booked.
    outcome: Result<Imported, Rejection>,
}

impl PreviewPart<'_> {
    /// The heading that the person has chosen for a field; empty if the node is to find it.
    fn chosen(&self, field: &str) -> String {
        self.visit.values(&format!("column.{field}")).pop().unwrap_or_default()
    }

    fn has_choices(&self) -> bool {
        self.visit
            .fields
            .iter()
            .any(|(name, heading)| name.starts_with("column.") && !heading.is_empty())
    }

    /// Returns true if the refusal names an option as its fix, so that its field is offered.
    fn offers(&self, option: RequestOption) -> bool {
        self.outcome.as_ref().is_err_and(|rejection| rejection.options.contains(&option))
    }

    fn has_effect(imported: &Imported) -> bool {
        imported.preview.is_some() && imported.rows > imported.refused
    }
}

/// The heading that the API has found for a field.
fn found<'a>(layout: &'a FileLayout, field: &str) -> Option<&'a String> {
    layout.fields.iter().find(|column| column.field == field)?.heading.as_ref()
}

/// The label of a field of an import.
pub(super) fn label(field: &str) -> String {
    match field {
        "sku" => "SKU".into(),
        "id" => "Id".into(),
        "kit" => "Bundle".into(),
        "component" => "Part".into(),
        "channel" => "Shop".into(),
        "expected" => "Ordered".into(),
        other => sentence(&other.replace('_', " ")).trim_end_matches('.').into(),
    }
}

/// A list with the time of each line, and the oldest of these times.
pub(super) fn dated_lines(list: &str, line_times: &str) -> Option<(String, jiff::Timestamp)> {
    let time = |ms: &str| jiff::Timestamp::from_millisecond(ms.parse().ok()?).ok();
    let times: Vec<_> = line_times.split(',').map(time).collect::<Option<_>>()?;
    if times.len() != list.split('\n').count() {
        return None;
    }
    let lines = list.lines().zip(times);
    let written = lines.clone().filter(|(line, _)| !line.trim().is_empty());
    let oldest = written.map(|(_, time)| time).min()?;
    let dated =
        lines.map(
            |(line, time)| {
                if line.contains(" @") { line.into() } else { format!("{line} @{time}") }
            },
        );
    Some((dated.collect::<Vec<String>>().join("\n"), oldest))
}

/// The locations that a form offers for counts and receipts.
pub(super) async fn locations(visit: &Visit) -> Result<Vec<String>, Rejection> {
    offered_locations(visit, |role| !role.read_only).await
}

/// The locations that a shop can sell from.
pub(super) async fn sources(visit: &Visit) -> Result<Vec<String>, Rejection> {
    offered_locations(visit, |role| role.kind != LocationType::NotForSale).await
}

/// The listed locations, those that shops sell from, and others that have stock or a kind, as far as they fit.
async fn offered_locations(
    visit: &Visit,
    fits: fn(&LocationRole) -> bool,
) -> Result<Vec<String>, Rejection> {
    let mut all = visit.fetch(calls::get_locations()).await?.locations;
    if all.is_empty() {
        all.push("main".into());
    }
    let unsold = super::attention::locations(visit).await?;
    let shops = super::channels::all(visit).await?.into_iter();
    let sold = shops.flat_map(|shop| {
        let own = shop.definition.sources().to_vec();
        shop.places
            .into_values()
            .flatten()
            .chain(shop.places_sell_from.into_values().flatten())
            .chain(own)
    });
    let locations = super::stock::locations::all(visit, true).await?;
    let with_kind =
        locations.iter().filter(|details| details.is_set || details.role.kind != LocationType::Own);
    for location in sold.chain(unsold).chain(with_kind.map(|details| details.location.clone())) {
        if !all.contains(&location) {
            all.push(location);
        }
    }
    all.retain(|location| {
        locations.iter().all(|details| details.location != *location || fits(&details.role))
    });
    Ok(all)
}

impl ImportForm {
    fn api_kind(&self) -> &str {
        if self.kind == "count" { "stock" } else { &self.kind }
    }

    /// The name and the bytes of the file, or of the list.
    fn content(&self, file: Option<&ChosenFile<'_>>) -> Result<(String, Bytes), Rejection> {
        let name =
            Some(self.reference.trim()).filter(|name| !name.is_empty()).unwrap_or("typed list");
        match (file, self.list.trim().is_empty()) {
            (Some(file), true) => Ok((file.name.clone(), file.bytes.clone())),
            (None, false) => Ok((name.into(), self.list.clone().into())),
            (Some(_), false) => Err(Rejection::new(
                "There is a list and a file. Empty the list, or apply one after the other.",
            )),
            (None, true) => Err(Rejection::new(
                "There is nothing to apply yet. Fill in the list, or choose a file.",
            )),
        }
    }

    /// Dates a typed count by its lines, unless the person stated a time. Returns the list with the time of each line. A
    /// table gets that of its oldest line.
    fn date_lines(&mut self, is_table: bool) -> Option<Bytes> {
        if self.counted_at.is_some() {
            return None;
        }
        let (dated, oldest) = dated_lines(&self.list, &self.line_times)?;
        self.counted_at = Some(oldest.to_string());
        (!is_table).then(|| dated.into())
    }

    /// The columns that the person has chosen. Goods that are only ordered have no column of arrived units.
    fn columns(&self, visit: &Visit, layout: &FileLayout) -> Option<String> {
        let fields = visit.fields.iter().filter(|(_, heading)| !heading.is_empty());
        let mut chosen: Vec<String> = fields
            .filter_map(|(name, heading)| {
                Some(format!("{}={}", name.strip_prefix("column.")?, heading.trim()))
            })
            .collect();
        if self.ordered {
            let units =
                if found(layout, "expected").is_none() { found(layout, "arrived") } else { None };
            chosen.splice(..0, units.map(|heading| format!("expected={heading}")));
            chosen.push("arrived=".into());
        }
        (!chosen.is_empty()).then(|| chosen.join(","))
    }

    /// Refuses a purchase order as goods that have arrived. The API would announce them, and book nothing.
    fn check_has_arrivals(layout: &FileLayout, file: &FileQuery) -> Result<(), Rejection> {
        let is_chosen = file.columns.as_ref().is_some_and(|columns| columns.contains("arrived="));
        if is_chosen || found(layout, "arrived").is_some() || found(layout, "expected").is_none() {
            return Ok(());
        }
        Err(Rejection::new(
            "This file has only ordered units. Choose “are ordered” above, or give “Arrived” a column below.",
        ))
    }

    fn call(
        &self,
        name: &str,
        file: &FileQuery,
        dry_run: bool,
    ) -> Result<ApiCall<Imported>, Rejection> {
        let query = ImportQuery {
            name: Some(name.into()),
            dry_run,
            unless_large: false,
            differences: Some(ROWS_MAX),
        };
        let common = |call: ApiCall<Imported>| call.query(&query).query(file);
        let location_query =
            LocationQuery { location: self.location.clone(), locations: self.locations.clone() };
        Ok(match self.api_kind() {
            kind @ ("stock" | "products") => {
                let call =
                    if kind == "stock" { calls::import_stock() } else { calls::import_products() };
                let counted_at = self.counted_at.clone();
                common(call).query(&location_query).query(&StockImportQuery {
                    counted_at,
                    skip_bad: self.skip_bad,
                    list: self.kind == "count",
                })
            }
            "receipt" => {
                common(calls::import_receipt()).query(&location_query).query(&ReceiptQuery {
                    reference: self.reference.clone(),
                    delivery: self.delivery.clone(),
                    replace: false,
                    new_skus: self.new_skus,
                    supplier: self.supplier.clone(),
                    due: self.due.clone(),
                    list: Some(
                        if self.ordered { ReceiptUnits::Expected } else { ReceiptUnits::Arrived }
                            .into(),
                    ),
                })
            }
            "listings" => common(calls::import_listings())
                .query(&MappingQuery { channel: self.channel.clone() }),
            "kits" => common(calls::import_kits()),
            _ => {
                return Err(Rejection::with(
                    StatusCode::NOT_FOUND,
                    "There is no such kind of file.",
                ));
            }
        })
    }

    /// The earlier partial receipts under the form's reference. The form's list always counts as a further one.
    async fn earlier(&self, visit: &Visit) -> Result<Option<Earlier>, Rejection> {
        if self.kind != "receipt" || self.reference.trim().is_empty() {
            return Ok(None);
        }
        let details = visit.find(calls::get_receipt(self.reference.trim())).await?;
        let (deliveries, lines) = details
            .map(|ReceiptDetails { deliveries, lines, .. }| (deliveries, lines))
            .unwrap_or_default();
        let units: i64 = lines.iter().map(|line| line.arrived).sum();
        let numbers = (1 + usize::from(units > 0))..(deliveries.len() + 3);
        let mut names = numbers.map(|number| format!("partial receipt {number}"));
        let next_delivery = names.find(|name| !deliveries.contains(name)).unwrap_or_default();
        Ok(Some(Earlier { units, next_delivery }))
    }

    fn done(&self, imported: &Imported) -> Done {
        let (Some(id), Some(preview)) = (imported.change, &imported.preview) else {
            return Done::new("The stock had all of this already, so nothing was recorded.");
        };
        let mut text = format!("Applied: {}", sentence(&preview.summary));
        if imported.bad + imported.refused > 0 {
            let rows = counted(imported.bad + imported.refused, "row");
            text = format!(
                "{text}\nLeft out: {rows}.\n{}",
                worded_each(&imported.faults, &imported.faults_codes).join("\n")
            );
        }
        if let Some(first) = imported.open_orders.first() {
            let skus = counted(imported.with_open_orders, "SKU");
            let first = isolated(&first.sku);
            text = format!(
                "{text}\nUnshipped orders hold units of {skus}, such as {first}. They count as still on the shelf."
            );
        }
        let page = match self.kind.as_str() {
            "receipt" => address("receive", &[("reference", self.reference.trim())]),
            _ => changes::page_of(id),
        };
        changes::undoable(Done::new(text), Some(id)).then(page)
    }
}

pub(super) async fn import(visit: &Visit) -> Outcome {
    let mut form: ImportForm = visit.input()?;
    // With the person's own zone, the API need not note which one it has assumed.
    let exact = |text: &str| text.parse::<jiff::civil::DateTime>().ok()?.in_tz(visit.zone()).ok();
    if let Some(time) = form.counted_at.as_deref().and_then(exact) {
        form.counted_at = Some(time.timestamp().to_string());
    }
    let order = form.order.clone().filter(|name| name != NO_ORDER);
    form.reference = order.clone().unwrap_or(form.reference);
    let chosen = visit.read_file().await?;
    let (name, bytes) = form.content(chosen.as_ref())?;
    let (sheet, encoding) = (form.sheet.clone(), form.encoding.clone());
    let mut file =
        FileQuery { columns: None, sheet, encoding, time_zone: Some(visit.zone().into()) };
    let call = calls::read_layout().query(&LayoutQuery { kind: form.api_kind().into() });
    let layout = match visit.upload(call.query(&file), bytes.clone()).await {
        // The import names the same fault, with the file's name.
        Err(rejection) if rejection.status == StatusCode::UNPROCESSABLE_ENTITY => {
            FileLayout::default()
        }
        layout => layout?,
    };
    file.columns = form.columns(visit, &layout);
    let bytes = form.date_lines(layout.has_header || file.columns.is_some()).unwrap_or(bytes);
    let earlier = form.earlier(visit).await?;
    // Another delivery may have taken the name since the preview, perhaps this very list. Then it is previewed again.
    let next = earlier.as_ref().map(|earlier| earlier.next_delivery.clone());
    let is_stale = form.delivery != next;
    form.delivery = next;
    let call = form.call(&name, &file, !form.book || is_stale)?;
    let imported = match ImportForm::check_has_arrivals(&layout, &file) {
        Ok(()) => visit.upload(call, bytes).await,
        Err(rejection) => Err(rejection),
    };
    let outcome = match imported {
        Ok(imported) if !imported.dry_run && imported.change.is_none() && imported.refused > 0 => {
            Err(Rejection::new(sentence(
                &worded_each(&imported.faults, &imported.faults_codes).join("\n"),
            )))
        }
        Ok(imported) if !imported.dry_run => return Ok(form.done(&imported).into()),
        Err(rejection) if !rejection.status.is_client_error() => return Err(rejection),
        outcome => outcome,
    };
    let expected_by = outcome.iter().flat_map(|imported| imported.expected_by.clone());
    let offered = order.into_iter().chain(expected_by).collect();
    let mut part = PreviewPart { visit, form: &form, layout: None, earlier, offered, outcome };
    // The choices must stay in the form, so that the booking reads the same columns as its preview.
    let is_table = layout.has_header || !layout.sheets.is_empty() || part.has_choices();
    let may_be_table = part.outcome.is_err() && layout.headings.len() > 1 && chosen.is_some();
    part.layout = (is_table || may_be_table).then_some(layout);
    reply::parts(&part)
}
