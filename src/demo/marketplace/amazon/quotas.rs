//! The operation of each call. Orders, listings, feeds and reports apply their usage plans themselves.
//!
//! Source: Amazon's published models of the Notifications, Sellers and FBA Inventory APIs.

use crate::shop::{call::ShopCall, quotas::CallQuota};

pub(super) fn of(call: &ShopCall) -> CallQuota {
    let named = CallQuota::named;
    let notifications = |name| CallQuota::limited(name, 1.0, 5.0);
    let path: Vec<&str> = call.path.split('/').skip(1).collect();
    match (call.method.as_str(), path.as_slice()) {
        (_, ["auth", ..]) => named("token"),
        (_, ["orders", _, _]) => named("searchOrders"),
        (_, ["orders", ..]) => named("getOrder"),
        ("PATCH", ["listings", ..]) => named("patchListingsItem"),
        (_, ["listings", _, _, _]) => named("searchListingsItems"),
        (_, ["listings", ..]) => named("getListingsItem"),
        (_, ["feeds", _, "feeds"]) => named("createFeed"),
        (_, ["feeds", _, "feeds", _]) => named("getFeed"),
        (_, ["feeds", _, "documents"]) => named("createFeedDocument"),
        (_, ["feeds", ..]) => named("getFeedDocument"),
        (_, ["reports", _, "reports"]) => named("createReport"),
        (_, ["reports", _, "reports", _]) => named("getReport"),
        (_, ["reports", ..]) => named("getReportDocument"),
        ("GET", ["notifications", _, "destinations", ..]) => notifications("getDestinations"),
        ("POST", ["notifications", _, "destinations"]) => notifications("createDestination"),
        (_, ["notifications", _, "destinations", ..]) => notifications("deleteDestination"),
        ("GET", ["notifications", ..]) => notifications("getSubscription"),
        ("POST", ["notifications", ..]) => notifications("createSubscription"),
        (_, ["notifications", ..]) => notifications("deleteSubscriptionById"),
        (_, ["fba", ..]) => CallQuota::limited("getInventorySummaries", 2.0, 2.0),
        (_, ["sellers", ..]) => CallQuota::limited("getMarketplaceParticipations", 0.016, 15.0),
        (_, ["supplySources", ..]) => named("getSupplySources"),
        _ => named("other"),
    }
}
