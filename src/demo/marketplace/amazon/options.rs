//! Options and faults that only Amazon accounts have.

use std::time::Duration;

/// The rate limit of an operation: a token bucket.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct UsagePlan {
    /// Tokens that are added a second.
    pub per_second: f64,
    /// Tokens in a full bucket.
    pub burst: f64,
}

/// The rate limit of each operation.
#[derive(Clone, Debug, PartialEq)]
pub struct UsagePlans {
    /// `searchOrders`.
    pub search: UsagePlan,
    /// `getOrder`.
    pub order: UsagePlan,
    /// `patchListingsItem`.
    pub patch: UsagePlan,
    /// `getListingsItem`.
    pub item: UsagePlan,
    /// `searchListingsItems`.
    pub items: UsagePlan,
    /// `createFeedDocument`.
    pub document: UsagePlan,
    /// `createFeed`.
    pub feed: UsagePlan,
    /// `getFeed`.
    pub feed_read: UsagePlan,
    /// `getFeedDocument`.
    pub document_read: UsagePlan,
}

impl Default for UsagePlans {
    /// The values in Amazon's models.
    fn default() -> Self {
        let plan = |per_second, burst| UsagePlan { per_second, burst };
        Self {
            search: plan(0.0056, 20.0),
            order: plan(0.5, 30.0),
            patch: plan(5.0, 5.0),
            item: plan(5.0, 10.0),
            items: plan(5.0, 5.0),
            document: plan(0.5, 15.0),
            feed: plan(0.0083, 15.0),
            feed_read: plan(2.0, 15.0),
            document_read: plan(0.0222, 10.0),
        }
    }
}

/// An Amazon account in the marketplace of the United States, as part of [`ShopOptions`](crate::ShopOptions).
#[derive(Clone, Debug)]
pub struct AmazonOptions {
    /// The merchant token.
    pub seller_id: String,
    /// The marketplace of all listings.
    pub marketplace_id: String,
    /// The application that subscribes to notifications.
    pub application_id: String,
    /// `searchOrders` does not list orders that changed more recently than this.
    pub search_lag: Duration,
    /// Times in the API are in whole seconds, as in Amazon's published examples. Two changes of an order within a
    /// second then look equally old. Keep them further apart, or switch this off.
    pub whole_seconds: bool,
    pub plans: UsagePlans,
    /// The product type that an update of a listing must name.
    pub product_type: String,
    /// The time from the acceptance of an update until it is shown. It is not scaled.
    pub applied_after: Duration,
    /// The handling time of each listing at the start, in days.
    pub handling_days: Option<i64>,
    /// Another marketplace of the seller, whose reports end as `FATAL`.
    pub failing_marketplace: Option<String>,
    /// Reports have Japanese headings, in Shift JIS.
    pub has_japanese_reports: bool,
    /// The client secret is older than 180 days: tokens are issued, and each call is denied.
    pub is_secret_expired: bool,
}

impl Default for AmazonOptions {
    fn default() -> Self {
        Self {
            seller_id: "A0SELLER".to_owned(),
            marketplace_id: "ATVPDKIKX0DER".to_owned(),
            application_id: "amzn1.sellerapps.app.00000000-0000-0000-0000-000000000001".to_owned(),
            search_lag: Duration::from_secs(120),
            whole_seconds: true,
            plans: UsagePlans::default(),
            product_type: "PRODUCT".to_owned(),
            handling_days: None,
            applied_after: Duration::from_millis(50),
            failing_marketplace: None,
            has_japanese_reports: false,
            is_secret_expired: false,
        }
    }
}

/// Faults and variations, as probabilities between 0 and 1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AmazonFaults {
    /// A change is reported for each item (`OrderItemLevel`) and not for the whole order.
    pub item_level: f64,
    /// Amazon ships an order from its own warehouse. The seller's software must ignore it.
    pub amazon_fulfilled: f64,
    /// The reason of a cancellation is one after which Amazon puts the units back on sale, such as a buyer's request.
    /// It does not if the seller had no stock.
    pub relisted: f64,
    /// A buyer requests a cancellation. The request itself changes no stock, and half of the requests are refused.
    pub cancel_request: f64,
    /// After an order comes a `FEED_PROCESSING_FINISHED` that has nothing to do with it.
    pub feed: f64,
    /// A patch is answered with 200 and `INVALID`, and not applied.
    pub invalid: f64,
    /// A row of a feed is not applied, and the report says so.
    pub row_failed: f64,
    /// A feed ends as `FATAL`: its first half was applied, and there is no report.
    pub fatal: f64,
    /// A feed is cancelled before it starts.
    pub cancelled: f64,
    /// A feed is never processed.
    pub stuck: f64,
}
