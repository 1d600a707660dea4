//! The ledger's SKUs and locations for the names in a file.

use std::collections::{BTreeMap, BTreeSet};

use sheets::name::without_decimals;
use sheets::{Hint, LineError, Reading};
use state::Data;
use state::limits::{LOCATIONS_MAX, NAME_LEN_MAX};

use context::Problem;
use context::http::view::nearest;
use inventory::stock::locations::{name_key, spelt_like};
use schema::changes::{LocationQuery, NewName};

/// Digits of the longest barcode.
const DIGITS_MAX: usize = 14;

/// A SKU without the details that a spreadsheet or another program may change: letter case, punctuation, leading zeros
/// and added decimals.
pub(super) fn loose(sku: &str) -> String {
    name_key(without_decimals(sku).unwrap_or(sku)).trim_start_matches('0').into()
}

/// The SKU that a cell names. Rejects an unknown SKU that looks like a known one after a spreadsheet has read it as a
/// number.
pub(super) fn sku(data: &Data, cell: &str, reading: &mut Reading) -> Result<String, String> {
    let sku = data.sku_named(cell);
    if sku.is_empty() || sku.len() > NAME_LEN_MAX {
        return Err(format!("sku: between 1 and {NAME_LEN_MAX} bytes"));
    }
    if let Some(twin) = data.names.spaced().get(sku).filter(|spaced| spaced.has_twin) {
        reading
            .assume(format!("{sku:?} and {:?} are two SKUs here: count the second to 0", twin.sku));
    }
    let digits = without_decimals(sku).unwrap_or(sku);
    if data.stock.get(sku).is_none() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        let mut padded = (digits.len()..=DIGITS_MAX).map(|width| format!("{digits:0>width$}"));
        if let Some(existing) = padded.find(|padded| data.stock.get(padded.as_str()).is_some()) {
            return Err(format!(
                "sku: {sku:?} is what a spreadsheet makes of {existing:?}; format the column as text. If it is another SKU, \
                 create it by receiving its stock first"
            ));
        }
    }
    Ok(sku.into())
}

/// Finds the locations of a file's rows.
pub(super) struct Locations {
    /// The location of rows that name none.
    pub(super) default_location: String,
    existing: BTreeSet<String>,
    /// The user's mapping from the file's location names to the ledger's. An empty target skips the rows.
    named: BTreeMap<String, String>,
    /// The locations that the ledger does not know, each with the known one that is spelt almost the same.
    pub(super) new: Vec<NewName>,
}

impl Locations {
    pub(super) fn new(
        data: &Data,
        query: &LocationQuery,
        reading: &mut Reading,
    ) -> Result<Self, Problem> {
        let default_location = data.default_location().to_string();
        let existing = inventory::stock::locations::known_locations(data);
        let mut locations =
            Self { default_location, existing, named: BTreeMap::new(), new: Vec::new() };
        let wrong = |reason: String| Problem::unprocessable("invalid", reason).with_named_field();
        if let Some(location) = &query.location {
            locations.default_location =
                locations.of_ledger(location.trim(), reading).map_err(wrong)?;
        }
        let mut rest = query.locations.as_deref().unwrap_or_default();
        // A name in a file may have commas.
        while !rest.trim().is_empty() {
            let form = || {
                Problem::invalid_field(
                    "locations",
                    format!("{rest:?} has no =; write WH/Stock=main,Shop=outlet"),
                )
            };
            let (name, after) = rest.split_once('=').ok_or_else(form)?;
            let (own, others) = after.split_once(',').unwrap_or((after, ""));
            let own = Some(own.trim()).filter(|own| !own.is_empty());
            let own =
                own.map(|own| locations.of_ledger(own, reading)).transpose().map_err(wrong)?;
            locations.named.insert(name_key(name), own.unwrap_or_default());
            rest = others;
        }
        Ok(locations)
    }

    /// Returns a test for the names that stand for a known location, or that a person has given a meaning.
    pub(super) fn matcher(&self) -> impl Fn(&str) -> bool + use<> {
        let mut keys: BTreeSet<String> =
            self.existing.iter().map(|existing| name_key(existing)).collect();
        keys.extend(self.named.keys().cloned());
        keys.remove("");
        move |name| keys.contains(&name_key(name))
    }

    fn find(&self, name: &str, reading: &mut Reading) -> Option<String> {
        self.existing.get(name).cloned().or_else(|| {
            let existing = spelt_like(&self.existing, name)?;
            reading.assume(format!("the location {name:?} is {existing:?}"));
            Some(existing.clone())
        })
    }

    fn of_ledger(&mut self, name: &str, reading: &mut Reading) -> Result<String, String> {
        if name.is_empty() || name.len() > NAME_LEN_MAX {
            return Err(format!("location: between 1 and {NAME_LEN_MAX} bytes"));
        } else if self.existing.contains(name) {
            return Ok(name.into());
        } else if self.new.len() >= LOCATIONS_MAX {
            return Err(format!(
                "location: more than {LOCATIONS_MAX} are new; is it the right column?"
            ));
        }
        Ok(self.find(name, reading).unwrap_or_else(|| {
            let nearest = nearest(name, self.existing.iter().map(String::as_str));
            self.new.push(NewName { name: name.into(), nearest });
            self.existing.insert(name.into());
            name.into()
        }))
    }

    /// Maps the shop's own location names in its export. A single unknown name stands for the default location, if that
    /// was chosen or is the only one.
    pub(super) fn of_shop(
        &mut self,
        names: &BTreeSet<&str>,
        is_chosen: bool,
        reading: &mut Reading,
    ) -> Result<(), LineError> {
        let is_unknown = |name: &&&str| {
            self.mapped_location(name).is_none() && self.find(name, reading).is_none()
        };
        let unknown: Vec<&str> = names.iter().filter(is_unknown).copied().collect();
        match unknown[..] {
            [] => {}
            [only] if names.len() == 1 && (is_chosen || self.existing.len() == 1) => {
                reading.assume(format!("the location {only:?} is {:?}", self.default_location));
                self.named.insert(name_key(only), self.default_location.clone());
            }
            _ => {
                let pairs: Vec<String> = unknown
                    .iter()
                    .take(10)
                    .map(|name| format!("{name}={}", self.default_location))
                    .collect();
                let reason = format!(
                    "the shop's locations {:?} are unknown here. Say where each is, or nothing to leave it out",
                    unknown.iter().take(10).collect::<Vec<_>>()
                );
                return Err(LineError::new(1, reason).with(Hint::Locations(pairs.join(","))));
            }
        }
        Ok(())
    }

    /// The user's mapping for a location, or else for its nearest parent in a path such as `WH/Stock/Shelf`.
    fn mapped_location(&self, name: &str) -> Option<&String> {
        let mut outer = std::iter::successors(Some(name), |name| Some(name.rsplit_once('/')?.0));
        outer.find_map(|name| self.named.get(&name_key(name)))
    }

    /// The location of a row; `None` if the row is left out.
    pub(super) fn of_row(
        &mut self,
        name: Option<&str>,
        reading: &mut Reading,
    ) -> Result<Option<String>, String> {
        let Some(name) = name else { return Ok(Some(self.default_location.clone())) };
        match (!self.named.is_empty()).then(|| self.mapped_location(name)).flatten() {
            Some(own) => Ok(Some(own.clone()).filter(|own| !own.is_empty())),
            None => self.of_ledger(name, reading).map(Some),
        }
    }
}
