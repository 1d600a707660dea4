//! The plans for a file with the texts of SKUs, and for one with the components of kits.

use std::collections::{HashMap, HashSet};

use sheets::skus::{ComponentRow, DescriptionRow, NameRole};
use sheets::{FileOptions, Reading};
use state::Data;
use state::changes::{ChangeKind, SkuRow};
use state::limits::KIT_DEPTH_MAX;

use super::chunks::{Lined, Plan, PlannedRows};
use super::names;
use super::upload::Upload;
use context::Problem;
use context::http::view::nearest;
use inventory::stock::details;

/// The rows so far, one for each SKU.
#[derive(Default)]
struct SkuRows {
    rows: Vec<Lined<SkuRow>>,
    /// The index of each SKU.
    positions: HashMap<String, usize>,
}

impl SkuRows {
    /// The row of a SKU, which begins in this line if it is new.
    fn of(&mut self, sku: String, line: u64) -> Option<&mut Lined<SkuRow>> {
        let index = *self.positions.entry(sku.clone()).or_insert(self.rows.len());
        let new = Lined { line, row: SkuRow { sku, ..SkuRow::default() } };
        self.rows.extend((index == self.rows.len()).then_some(new));
        self.rows.get_mut(index)
    }

    fn describe(
        &mut self,
        data: &Data,
        row: DescriptionRow,
        reading: &mut Reading,
    ) -> Result<(), String> {
        let sku = names::sku(data, &row.sku, reading)?;
        let DescriptionRow { description, low_at, cost, is_discontinued, .. } = row;
        let mut new = SkuRow { description, low_at, cost, is_discontinued, ..SkuRow::default() };
        if let Some(as_exported) = &row.as_exported {
            details::remove_exported(data, &mut new, &row.sku, as_exported);
        }
        let Some(lined) = self.of(sku, row.line) else { return Ok(()) };
        if lined.line != row.line && reading.shop.is_some() {
            // A shop names a SKU with each of its listings.
            reading.leave_out(row.line, "that repeat a SKU");
            return Ok(());
        }
        details::merge(&mut lined.row, new)
            .map_err(|field| format!("this SKU has another {field} in line {}", lined.line))
    }

    fn compose(
        &mut self,
        data: &Data,
        row: &ComponentRow,
        reading: &mut Reading,
    ) -> Result<(), String> {
        let kit = names::sku(data, &row.kit, reading)?;
        let component = names::sku(data, &row.component, reading)?;
        let Some(lined) = self.of(kit, row.line) else { return Ok(()) };
        let components = lined.row.components.get_or_insert_default();
        if components.iter().any(|(candidate, _)| *candidate == component) {
            return Err(format!("the bundle has {component:?} in an earlier row too"));
        }
        components.push((component, row.quantity.into()));
        Ok(())
    }

    /// Puts each kit after the kits that it contains, which may be new.
    fn inner_first(self) -> Vec<Lined<SkuRow>> {
        let mut depths = vec![0; self.rows.len()];
        for _ in 0..KIT_DEPTH_MAX {
            let depth = |kit: &Lined<SkuRow>| {
                let inner = kit.row.components.iter().flatten();
                let inner = inner.filter_map(|(sku, _)| depths.get(*self.positions.get(sku)?));
                inner.max().map_or(0, |depth| depth + 1)
            };
            depths = self.rows.iter().map(depth).collect::<Vec<usize>>();
        }
        let mut rows: Vec<_> = depths.into_iter().zip(self.rows).collect();
        rows.sort_by_key(|(depth, _)| *depth);
        rows.into_iter().map(|(_, row)| row).collect()
    }
}

fn plan(
    file: &Upload,
    mut reading: Reading,
    valid: usize,
    rows: PlannedRows,
) -> Result<Plan, Problem> {
    file.check(&mut reading, valid, "")?;
    let plan = Plan::new(rows, [0; 16]);
    Ok(Plan { reading, digest: file.digest(&plan.kind()), ..plan })
}

/// The names that a file gives to several SKUs, such as the title of a product with variants.
fn shared_names(rows: &[DescriptionRow]) -> HashSet<String> {
    let mut first: HashMap<&String, &String> = HashMap::new();
    let shared = rows.iter().filter_map(|row| {
        let name = row.description.name.as_ref()?;
        (**first.entry(name).or_insert(&row.sku) != row.sku).then(|| name.clone())
    });
    shared.collect()
}

/// One checked row for each SKU of a file.
pub(super) fn described(
    data: &Data,
    rows: Vec<DescriptionRow>,
    reading: &mut Reading,
) -> Vec<Lined<SkuRow>> {
    let (shared, mut skus) = (shared_names(&rows), SkuRows::default());
    for mut row in rows {
        let name = &mut row.description.name;
        let is_label = match row.name_role {
            NameRole::Chosen => false,
            NameRole::Found => name.as_ref().is_some_and(|name| shared.contains(name)),
            NameRole::Label => true,
        };
        if is_label
            && let Some(own) = data.description(data.sku_named(&row.sku)).name
            && name.take().is_some_and(|name| name != own)
        {
            reading.assume(
                "its titles do not replace existing names. To rename products, choose the column for name".into(),
            );
        }
        let line = row.line;
        skus.describe(data, row, reading).unwrap_or_else(|reason| reading.add_error(line, reason));
    }
    skus.rows
}

pub(super) fn texts(data: &Data, file: &Upload) -> Result<Plan, Problem> {
    let mut reading = Reading::default();
    let is_sku = |sku: &str| data.stock.get(sku).is_some();
    let form = FileOptions { is_sku: Some(&is_sku), ..file.options() };
    let rows = sheets::skus::read(file.document(), form, &mut reading);
    let rows = described(data, rows.map_err(|error| file.rejection(&error))?, &mut reading);
    plan(file, reading, rows.len(), PlannedRows::Skus(ChangeKind::Skus, rows))
}

pub(super) fn kits(data: &Data, file: &Upload) -> Result<Plan, Problem> {
    let (mut reading, mut kits, mut valid) = (Reading::default(), SkuRows::default(), 0);
    let rows = sheets::skus::read_kits(file.document(), file.options(), &mut reading);
    let rows = rows.map_err(|error| file.rejection(&error))?;
    let added: Vec<_> = rows.iter().map(|row| kits.compose(data, row, &mut reading)).collect();
    for (row, added) in rows.iter().zip(added) {
        let component = data.sku_named(&row.component);
        let is_known =
            data.stock.get(component).is_some() || kits.positions.contains_key(component);
        match added {
            Ok(()) if is_known => valid += 1,
            Ok(()) => {
                // Only the first wrong rows are shown, and each search looks at all SKUs.
                let all = data.stock.iter().map(|(sku, _)| sku.as_str());
                let near = (reading.bad < 10).then(|| nearest(component, all)).flatten();
                let fix = near
                    .map_or("a receipt creates it".into(), |near| format!("is {near:?} meant?"));
                reading.add_error(row.line, format!("there is no SKU {component:?}; {fix}"));
            }
            Err(reason) => reading.add_error(row.line, reason),
        }
    }
    plan(file, reading, valid, PlannedRows::Skus(ChangeKind::Kits, kits.inner_first()))
}
