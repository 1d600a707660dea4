//! The things that wait for a person, and the recipients of messages about them.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{OpenEnum, named_enum};

/// How much of the list to return.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AttentionQuery {
    /// Items of each kind: 20 if not given, at most 500.
    pub limit: Option<usize>,
    /// Accepts a list that was made for another request, at most 2 seconds ago. Set it if you ask again and again.
    #[serde(default)]
    pub recent: bool,
}

/// Everything that waits for a person.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct AttentionList {
    /// The number of items of all kinds. Only 0 means that all is well.
    pub total: usize,
    /// Set if this node can book nothing, and its numbers may be old.
    pub alarm: Option<String>,
    /// The kinds that have items, the most urgent first.
    pub groups: Vec<AttentionGroup>,
    /// The newest oversells of the last seven days that are covered by now. They do not count as waiting.
    pub covered: Vec<AttentionItem>,
    /// The mail and the chats in this node's config.
    pub recipients: Vec<RecipientDetails>,
    /// True while no message is sent, because a member may still run release 0.2.
    pub awaits_upgrade: bool,
}

/// The items of one kind.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct AttentionGroup {
    /// `no_majority`, `oversold`, `shop_down`, `credentials`, `not_updated`, `not_booked`, `refused`, `difference`,
    /// `feed_held`, `feed_failing`, `unfinished_change`, `open_order`, `erp_delivery`, `unlinked`, `uncounted`,
    /// `second_writer`, `watching`, `unsold_location`, `shop_warning`, `server`, `setup`, `table`, `backup` or `notification`.
    #[schema(value_type = String)]
    pub kind: OpenEnum<AttentionKind>,
    pub title: String,
    /// True if customers may buy units that are not there, or have done so.
    pub urgent: bool,
    /// The commands that look into these items, or cure them.
    pub command: String,
    /// The number of its items.
    pub total: usize,
    /// The first of them.
    pub items: Vec<AttentionItem>,
}

/// One thing that waits for a person.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
pub struct AttentionItem {
    /// The same on each node, for as long as the item waits.
    pub id: String,
    /// The fault, in a sentence.
    pub text: String,
    /// The reason, as a shop, a file or the node gave it.
    pub reason: Option<String>,
    /// The next step.
    pub cure: String,
    /// Null if the cluster does not know when it began.
    pub since: Option<String>,
    pub channel: Option<String>,
    pub sku: Option<String>,
    pub location: Option<String>,
    /// The channel's id of the order.
    pub order: Option<String>,
    pub feed: Option<String>,
    pub change: Option<u64>,
    /// The id of the drift.
    pub drift: Option<String>,
    /// The units that are missing, or by which a drift would change the stock.
    pub units: Option<i64>,
}

/// The mail addresses of the config, or one of its chats.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct RecipientDetails {
    /// `mail`, or the name of the chat.
    pub name: String,
    /// The recipient in words.
    pub description: String,
    /// When it took its last message.
    pub sent: Option<String>,
    /// Why it did not take the last one.
    pub failure: Option<String>,
}

/// The results of a test message.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct TestMessage {
    pub recipients: Vec<RecipientDetails>,
}

named_enum! {
    /// The most urgent first.
    AttentionKind {
        NoMajority = "no_majority", Oversold = "oversold", ShopDown = "shop_down",
        Credentials = "credentials", NotUpdated = "not_updated", NotBooked = "not_booked",
        Refused = "refused", Difference = "difference", FeedHeld = "feed_held",
        FeedFailing = "feed_failing", UnfinishedChange = "unfinished_change", OpenOrder = "open_order",
        ErpDelivery = "erp_delivery", Unlinked = "unlinked", Uncounted = "uncounted",
        SecondWriter = "second_writer", Watching = "watching", UnsoldLocation = "unsold_location",
        ShopWarning = "shop_warning", Server = "server", Setup = "setup", Table = "table",
        Backup = "backup", Notification = "notification",
    }
}
