//! Checks that a database has the locations that the config names, and reads their names.
//!
//! The ids differ between databases: 5 may be the shelf in one and the customers in another. With wrong ids, no sale
//! holds units and no movement counts, although nothing fails.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Odoo;
use crate::api::ApiError;
use crate::odoo::parser::MoveSettings;

/// Most locations in an error text, so that the right ones are among them.
const LISTED_MAX: usize = 20;

/// The result of the last check. The locations are read until they fit the config, and after that with each full poll,
/// because new ones can be created at any time.
#[derive(Default)]
pub(super) struct KnownLocations(Mutex<Check>);

/// The result of reading the locations.
#[derive(Clone, Default)]
enum Check {
    /// They were not read, or do not fit.
    #[default]
    Open,
    /// The key may not read them.
    Denied,
    /// They fit the config. Has their names in the database.
    Fits(String),
}

/// A `stock.location`.
#[derive(Deserialize)]
struct Location {
    id: u64,
    complete_name: String,
    usage: String,
    active: bool,
    /// The ids of its parent locations, and its own: `1/7/8/`.
    #[serde(default)]
    parent_path: Value,
}

impl Location {
    /// The locations that it lies in, the outermost first, and itself.
    fn path(&self) -> Vec<u64> {
        let path = self.parent_path.as_str().unwrap_or_default();
        path.split('/').filter_map(|part| part.parse().ok()).collect()
    }
}

impl Odoo {
    /// Reads the locations if that was not done yet, and says which of those that the config names do not fit.
    pub async fn check_locations(&self, settings: &MoveSettings) -> Result<(), ApiError> {
        let is_open = matches!(*self.checked.0.lock(), Check::Open);
        if is_open { self.read_locations(settings).await } else { Ok(()) }
    }

    /// Reads the locations, even if they were read before.
    pub async fn read_locations(&self, settings: &MoveSettings) -> Result<(), ApiError> {
        let request = json!({
            "domain": [], "fields": ["complete_name", "usage", "active", "parent_path"],
            "order": "id", "context": { "active_test": false },
        });
        let check = match self.search("stock.location", &request).await {
            // A key without the right to read locations may still read moves.
            Err(ApiError::Unauthorised(reason)) => {
                tracing::warn!(why = %reason, "the locations of Odoo cannot be checked");
                // Without the known tree, the stock on all shelves would seem to be gone.
                if settings.tree.is_unread() {
                    settings.tree.set(None);
                }
                Check::Denied
            }
            body => {
                let found: Vec<Location> = serde_json::from_slice(&body?)
                    .map_err(|_| ApiError::Unreadable("it is no list of locations".into()))?;
                if let Some(reason) = config_error(settings, &found) {
                    return Err(ApiError::Unusable(reason));
                }
                settings.tree.set(Some(found.iter().map(|one| (one.id, one.path())).collect()));
                Check::Fits(names(settings, &found))
            }
        };
        *self.checked.0.lock() = check;
        Ok(())
    }

    /// The names of the configured locations in the database, for a person to compare.
    #[must_use]
    pub fn locations(&self) -> Option<String> {
        match &*self.checked.0.lock() {
            Check::Fits(names) => Some(names.clone()),
            Check::Open | Check::Denied => None,
        }
    }
}

/// The names in the database of all locations in the config, with the number of locations inside them.
fn names(settings: &MoveSettings, found: &[Location]) -> String {
    let called = |id: u64| {
        let one = found.iter().find(|one| one.id == id);
        format!("{:?}", one.map_or("", |one| one.complete_name.as_str()))
    };
    let own = settings.locations.iter().map(|(id, name)| {
        let is_within = |one: &&Location| {
            let nearest =
                one.path().into_iter().rev().find(|id| settings.locations.contains_key(id));
            one.id != *id && one.active && one.usage == "internal" && nearest == Some(*id)
        };
        match found.iter().filter(is_within).count() {
            0 => format!("{} is {name}", called(*id)),
            count => format!("{} is {name}, with {count} inside", called(*id)),
        }
    });
    let customers = settings.customers.iter().map(|id| format!("{} are customers", called(*id)));
    own.chain(customers).collect::<Vec<_>>().join(", ")
}

/// The wrong ids in a config, and the locations that exist.
fn config_error(settings: &MoveSettings, found: &[Location]) -> Option<String> {
    let by_id: BTreeMap<u64, &Location> = found.iter().map(|one| (one.id, one)).collect();
    let misfit = |key: &str, id: u64, usages: &[&str]| match by_id.get(&id) {
        None => Some(format!(
            "{key}: this Odoo has no location {id}, or it is of a company that the key's user is not allowed into"
        )),
        Some(one) if !usages.contains(&one.usage.as_str()) => {
            let requested = usages.first().copied().unwrap_or_default();
            Some(format!(
                "{key}: {id} is {:?}, of type {}, not {requested}",
                one.complete_name, one.usage
            ))
        }
        Some(_) => None,
    };
    // Goods in transit or in production may belong to the ledger too.
    let own = settings
        .locations
        .keys()
        .filter_map(|id| misfit("odoo.locations", *id, &["internal", "transit", "production"]));
    let customers =
        settings.customers.iter().filter_map(|id| misfit("odoo.customers", *id, &["customer"]));
    let errors: Vec<String> = own.chain(customers).collect();
    if errors.is_empty() {
        return None;
    }
    let listed = |usage: &str| {
        let all = found.iter().filter(|one| one.active && one.usage == usage).take(LISTED_MAX);
        let all: Vec<String> =
            all.map(|one| format!("{} {:?}", one.id, one.complete_name)).collect();
        all.join(", ")
    };
    Some(format!(
        "{}. It has internal locations {}; and customers {}",
        errors.join("; "),
        listed("internal"),
        listed("customer")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::odoo::OdooSettings;
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    fn odoo(fake: &Fake) -> Odoo {
        let base_url = fake.url.clone();
        Odoo::of_version(
            OdooSettings { base_url, key: "key".into(), database: None, login: None },
            19,
        )
    }

    fn known(location: u64, customer: u64) -> MoveSettings {
        let locations = [(location, "main".into())].into();
        MoveSettings { locations, customers: [customer].into(), ..MoveSettings::default() }
    }

    /// The ids of an Odoo 18 name the wrong locations in an Odoo 19: everything is read, and nothing counts.
    #[tokio::test]
    async fn ids_of_another_database_are_named() {
        let fake = Fake::start(|_: FakeRequest| async {
            let location = |id: u64, name: &str, usage: &str| {
                let path = if id == 18 { "1/4/5/18/".into() } else { format!("1/4/{id}/") };
                json!({ "id": id, "complete_name": name, "usage": usage, "active": id != 8,
                    "parent_path": path })
            };
            let all = json!([
                location(2, "Customers", "customer"),
                location(5, "WH/Stock", "internal"),
                location(8, "WH/Output", "internal"),
                location(18, "WH/Stock/Shelf 1", "internal"),
            ]);
            reply_with(200, all.to_string())
        })
        .await;
        let Err(ApiError::Unusable(reason)) = odoo(&fake).check_locations(&known(8, 5)).await
        else {
            panic!("5 is no customer")
        };
        for part in [
            "odoo.customers: 5 is \"WH/Stock\"",
            "internal locations 5 \"WH/Stock\", 18",
            "customers 2",
        ] {
            assert!(reason.contains(part), "{part}: {reason}");
        }
        let Err(ApiError::Unusable(reason)) = odoo(&fake).check_locations(&known(99, 2)).await
        else {
            panic!("there is no 99")
        };
        assert!(reason.contains("odoo.locations: this Odoo has no location 99"), "{reason}");
        let (right, settings) = (odoo(&fake), known(5, 2));
        let before = fake.asked().len();
        right.check_locations(&settings).await.unwrap();
        right.check_locations(&settings).await.unwrap();
        assert_eq!(fake.asked().len(), before + 1, "once is enough");
        // Valid ids may still name the wrong locations: WH/Output is beside WH/Stock.
        let named = right.locations().unwrap();
        let expected = "\"WH/Stock\" is main, with 1 inside, \"Customers\" are customers";
        assert_eq!(named, expected);
        // Goods that putaway rules send to a shelf are still in the warehouse.
        let main = Some(&"main".to_string());
        assert_eq!([18, 5, 8].map(|id| settings.location(id)), [main, main, None]);
    }

    /// The check of locations is optional: a key that may not read them can still read sales.
    #[tokio::test]
    async fn locations_that_may_not_be_read_are_not_checked() {
        let fake = Fake::always(403, r#"{"name":"odoo.exceptions.AccessError"}"#).await;
        odoo(&fake).check_locations(&known(5, 2)).await.unwrap();
    }
}
