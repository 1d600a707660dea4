//! Files that map listings to SKUs.

use std::collections::{BTreeMap, HashMap};

use types::catalogue::ListingSpec;
use types::limits::{ALSO_LEN_MAX, NAME_LEN_MAX};

use crate::columns::Field::{self, Channel, Id, Sku};
use crate::columns::{Columns, is_among, key};
use crate::shops::WOOCOMMERCE;
use crate::table::{Row, Table};
use crate::{Document, FileOptions, LineError, Reading, name, quoted};

pub(crate) const FIELDS: [Field; 3] = [Sku, Channel, Id];
/// The settings that the kinds of channel use, with their headings as keys.
const SETTINGS: [(&str, &str); 8] = [
    ("location_id", "locationid location"),
    ("variant_id", "variantid variant"),
    ("parent_id", "parentid parent"),
    ("offer_id", "offerid offerids offer"),
    (ListingSpec::ALSO, "also"),
    ("marketplace", "marketplace"),
    ("product_type", "producttype"),
    ("lead_time_days", "leadtimedays"),
];

/// A listing of a SKU.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListingRow {
    /// The line number in the file.
    pub line: u64,
    /// The SKU. It may have spaces around it.
    pub sku: String,
    pub channel: String,
    /// The ids and settings, as the file has them.
    pub spec: ListingSpec,
}

/// Reads a mapping. `channel` is that of the rows that name none.
pub fn read(
    document: Document<'_>,
    options: FileOptions<'_>,
    channel: Option<&str>,
    reading: &mut Reading,
) -> Result<Vec<ListingRow>, LineError> {
    let mut table = Table::open(document, options, &FIELDS, reading)?;
    let is_missing =
        |field: &&Field| !table.columns.has(**field) && (**field != Channel || channel.is_none());
    let missing: Vec<&str> = FIELDS.iter().filter(is_missing).map(|field| field.name()).collect();
    if !missing.is_empty() {
        let reason = format!("the header names no {}", missing.join(", no "));
        return Err(table
            .columns
            .lacking(&reason, "sku=Item,id=Number, and the channel with --channel"));
    }
    table.columns.settle(&FIELDS, reading)?;
    let settings = settings(&table.columns, reading)?;
    let (mut rows, mut ids) = (Vec::new(), HashMap::new());
    let (shop, is_woocommerce) = (table.columns.shop, reading.shop == Some(WOOCOMMERCE));
    table.rows(reading, |row, reading| {
        let sku = row.sku()?;
        if is_woocommerce {
            ids.extend(sku.clone().zip(row.word(Id)));
        }
        let is_unmanaged = is_woocommerce && row.under("stock").is_none();
        let what = shop.and_then(|shop| {
            let unnamed = sku.is_none().then_some("without a SKU");
            unnamed
                .or((shop.is_no_stock)(row))
                .or(is_unmanaged.then_some("whose stock is not managed"))
        });
        let is_remark = row.filled().count() == 1
            && row.filled().all(|cell| cell.contains(' ') || is_among(&key(cell), "total"));
        match what.or(is_remark.then_some("with a remark only")) {
            Some(what) => reading.leave_out(row.line, what),
            None => rows.push(listing(row, sku.as_deref(), channel, &settings)?),
        }
        Ok(())
    })?;
    // WooCommerce names a parent by its SKU, or else as `id:12`.
    let parents = rows.iter_mut().filter_map(|row| row.spec.settings.get_mut("parent_id"));
    if is_woocommerce {
        for parent in parents {
            let id = ids
                .get(&types::text::decoded(parent))
                .map(String::as_str)
                .or(parent.strip_prefix("id:"));
            *parent = id.unwrap_or(parent).to_string();
        }
    }
    Ok(rows)
}

/// The setting of each further column. An adapter may use any, so a heading that is written like a setting is one.
fn settings(
    columns: &Columns,
    reading: &mut Reading,
) -> Result<BTreeMap<String, usize>, LineError> {
    let (mut settings, mut keys, mut unknown) = (BTreeMap::new(), Vec::new(), Vec::new());
    for (n, heading) in columns.names.iter().enumerate().filter(|(n, _)| !columns.is_used(*n)) {
        let existing = SETTINGS.iter().find(|(_, keys)| is_among(&key(heading), keys));
        let is_own = !heading.is_empty() && !heading.contains(' ') && columns.shop.is_none();
        let is_own = is_own && heading.starts_with(|first: char| !first.is_uppercase());
        let Some(setting) = existing.map(|(name, _)| *name).or(is_own.then_some(heading)) else {
            continue;
        };
        if existing.is_none() {
            unknown.push(quoted(heading));
        } else if setting != heading {
            reading.assume(format!("{setting} is {}", quoted(heading)));
        }
        keys.push(key(heading));
        if settings.insert(setting.to_string(), n).is_some() {
            return Err(columns.header_error(format!("the header names {} twice", quoted(setting))));
        }
    }
    columns.record_unused(&keys.join(" "), reading);
    if !unknown.is_empty() {
        reading.assume(format!("settings that only an adapter would use: {}", unknown.join(", ")));
    }
    Ok(settings)
}

fn listing(
    row: &Row<'_>,
    sku: Option<&str>,
    channel: Option<&str>,
    settings: &BTreeMap<String, usize>,
) -> Result<ListingRow, String> {
    let checked = |field: &str, cell: Option<&str>| {
        let cell = cell.ok_or(format!("{field} is empty"))?;
        let max = if field == ListingSpec::ALSO { ALSO_LEN_MAX } else { NAME_LEN_MAX };
        if cell.len() > max {
            return Err(format!("{field} is longer than {max} bytes"));
        }
        Ok(cell.to_string())
    };
    let id = |field: &str, cell: Option<&str>| {
        if let Some(guarded) = cell.and_then(name::unguarded) {
            return checked(field, Some(guarded));
        }
        cell.map(|cell| name::check(field, cell)).transpose()?;
        let is_id = field == "id" || field.ends_with("_id");
        let id = if is_id { cell.and_then(name::without_decimals) } else { None };
        checked(field, id.or(cell))
    };
    let sku = checked("sku", sku)?;
    let channel = checked("channel", row.text(Channel).or(channel))?;
    let mut spec = ListingSpec { id: id("id", row.text(Id))?, settings: BTreeMap::new() };
    for (setting, column) in settings.iter().filter(|(_, column)| row.at(**column).is_some()) {
        spec.settings.insert(setting.clone(), id(setting, row.at(*column))?);
    }
    Ok(ListingRow { line: row.line, sku, channel, spec })
}
