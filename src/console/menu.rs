//! The menu: its seven entries, the pages below them, and the roles that see them.
//!
//! The menu grants nothing. The API checks each call, and a page that the menu omits keeps its address.

use schema::access::{TokenDetails, TokenScope, UserRole};

/// The people who see a link.
#[derive(Clone, Copy)]
enum Audience {
    Everybody,
    /// Everybody but warehouse staff.
    Office,
    /// Everybody who may change stock.
    Staff,
    Managers,
    Owners,
}

impl Audience {
    fn includes(self, person: &TokenDetails) -> bool {
        match self {
            Self::Everybody => true,
            Self::Office => person.role.as_ref().is_none_or(|role| *role != UserRole::Warehouse),
            Self::Staff => person.allows(TokenScope::Stock),
            Self::Managers => person.allows(TokenScope::Write) || person.allows(TokenScope::Admin),
            Self::Owners => person.allows_all(),
        }
    }
}

/// The pages whose paths begin alike.
struct Section {
    path: &'static str,
    label: &'static str,
    audience: Audience,
}

const fn section(path: &'static str, label: &'static str, audience: Audience) -> Section {
    Section { path, label, audience }
}

/// Each entry, followed by the sections below it.
const ENTRIES: [&[Section]; 7] = {
    use Audience::{Everybody, Managers, Office, Owners, Staff};
    [
        &[
            section("overview", "Home", Everybody),
            section("attention", "Needs attention", Everybody),
        ],
        &[
            section("stock", "Stock", Everybody),
            section("changes", "Import and changes", Everybody),
        ],
        &[section("orders", "Orders", Everybody)],
        &[section("receive", "Purchasing", Everybody), section("reorder", "Reorder", Everybody)],
        &[section("count", "Counts", Staff)],
        &[
            section("channels", "Shops", Office),
            section("rules", "Rules", Office),
            section("audit", "Audit", Office),
        ],
        &[
            section("settings", "Settings", Managers),
            section("people", "People", Owners),
            section("system", "System", Managers),
        ],
    ]
};

/// One line of the menu.
pub(crate) struct MenuLink {
    pub(crate) path: &'static str,
    pub(crate) label: &'static str,
    pub(crate) is_nested: bool,
    pub(crate) is_current: bool,
}

/// The menu of a person. Only the entry of the `current` section is expanded.
pub(crate) fn links(person: &TokenDetails, current: &str) -> Vec<MenuLink> {
    let mut links = Vec::new();
    for entry in ENTRIES {
        let is_expanded = entry.iter().any(|section| section.path == current);
        for (position, &Section { path, label, audience }) in entry.iter().enumerate() {
            let is_nested = position > 0;
            if audience.includes(person) && (is_expanded || !is_nested) {
                links.push(MenuLink { path, label, is_nested, is_current: path == current });
            }
        }
    }
    links
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{guide, views};

    fn labels(role: UserRole, scopes: &[TokenScope], current: &str) -> String {
        let scopes = scopes.iter().map(|&scope| scope.into()).collect();
        let person = TokenDetails { name: "Ann".into(), scopes, role: Some(role.into()) };
        links(&person, current).iter().map(|link| link.label).collect::<Vec<_>>().join(" ")
    }

    // People would look for their work among pages that they cannot use.
    #[test]
    fn each_role_sees_its_own_entries() {
        use TokenScope::{Admin, Read, Stock, Write};
        let all = "Home Stock Orders Purchasing Counts Shops Settings";
        assert_eq!(labels(UserRole::Owner, &[Read, Write, Admin], "orders"), all);
        assert_eq!(
            labels(UserRole::Owner, &[Read, Write, Admin], "system"),
            format!("{all} People System")
        );
        assert_eq!(labels(UserRole::Manager, &[Read, Write], "system"), format!("{all} System"));
        assert_eq!(
            labels(UserRole::Warehouse, &[Read, Stock], "rules"),
            "Home Stock Orders Purchasing Counts"
        );
        assert_eq!(
            labels(UserRole::Viewer, &[Read], "people"),
            "Home Stock Orders Purchasing Shops"
        );
    }

    // A link of the frame would lead nowhere.
    #[test]
    fn each_section_has_a_page_and_help() {
        for Section { path, .. } in ENTRIES.into_iter().flatten() {
            assert!(views::route(false, path).is_some(), "{path}");
            assert!(guide::find(guide::name_for(path)).is_some(), "{path}");
        }
    }
}
