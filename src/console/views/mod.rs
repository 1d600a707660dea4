//! The pages and their actions. Each module has a table of its addresses below `/console/`.
//!
//! A page is a `GET`, and changes nothing. An action is a `POST`.

/// A table of addresses: `routes![page "stock" => list, action "stock/correct" => correct]`.
macro_rules! routes {
    ($($kind:ident $path:literal => $view:path),* $(,)?) => {
        &[$($crate::views::Route {
            is_action: routes!(@$kind),
            path: $path,
            view: |visit| Box::pin($view(visit)),
        }),*]
    };
    (@page) => { false };
    (@action) => { true };
}

mod access;
mod attention;
mod audit;
mod changes;
mod channels;
mod count;
mod files;
mod help;
mod orders;
mod overview;
mod people;
mod purchase;
mod receive;
mod reorder;
mod rules;
mod settings;
mod stock;
mod stocktake;
mod system;
mod totp;

use futures::future::BoxFuture;

use crate::reply::Outcome;
use crate::visit::Visit;
pub(crate) use changes::with_undo;
pub(crate) use channels::tabs::with_tabs;

/// The function that answers a request.
pub(crate) type View = for<'a> fn(&'a Visit) -> BoxFuture<'a, Outcome>;

/// One address.
struct Route {
    is_action: bool,
    path: &'static str,
    view: View,
}

const ROUTES: [&[Route]; 16] = [
    stock::ROUTES,
    attention::ROUTES,
    orders::ROUTES,
    overview::ROUTES,
    receive::ROUTES,
    count::ROUTES,
    reorder::ROUTES,
    changes::ROUTES,
    channels::ROUTES,
    audit::ROUTES,
    rules::ROUTES,
    people::ROUTES,
    access::ROUTES,
    settings::ROUTES,
    system::ROUTES,
    help::ROUTES,
];

/// The view of an address.
pub(crate) fn route(is_action: bool, path: &str) -> Option<View> {
    let mut routes = ROUTES.into_iter().flatten();
    routes.find(|route| route.is_action == is_action && route.path == path).map(|route| route.view)
}
