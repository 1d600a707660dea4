//! The names of operations in the list of changes. A test finds each writing operation that has none.

use state::changes::ChangeKind;
use state::changes::Permanence::{self, Credentials, Manual, People, Performed, Removed};

use crate::http::route::Route;
use config::Scope;

/// The id of each operation, its name with parameters of its path, and the reason why it has no undo.
pub const NAMED: &[(&str, &str, Option<Permanence>)] = &[
    ("pause_channel", "Paused updates to {channel}", None),
    ("resume_channel", "Resumed updates to {channel}", None),
    ("close_channel", "Stopped selling in {channel}", None),
    ("open_channel", "Resumed selling in {channel}", None),
    ("edit_channel", "Changed the settings of {channel}", None),
    ("put_channel", "Defined {channel}", None),
    ("switch_pushes", "Switched the updates to {channel}", None),
    ("put_places", "Assigned the locations of {channel}", None),
    ("put_catalogue", "Changed automatic linking in {channel}", None),
    ("answer_backorders", "Decided on backorders in {channel}", None),
    ("put_locations", "Changed the list of locations", None),
    ("put_location_kind", "Changed the kind of {location}", None),
    ("choose_opening", "Chose the opening count of {channel}", None),
    ("accept_drift", "Accepted an edit made in a shop", None),
    ("reject_drift", "Rejected an edit made in a shop", None),
    ("decide_drifts", "Decided on edits made in {channel}", None),
    ("add_channel", "Added {channel}", Some(Manual)),
    ("shadow_channel", "Switched to watching only in {channel}", Some(Manual)),
    ("post_listings", "Linked listings", Some(Manual)),
    ("hide_attention_item", "Hid an alert", Some(Manual)),
    ("unhide_attention_item", "Restored an alert", Some(Manual)),
    ("open_stocktake", "Opened a stocktake", Some(Manual)),
    ("create_reservation", "Reserved units", Some(Manual)),
    ("extend_reservation", "Extended a reservation", Some(Manual)),
    ("put_topic", "Set up the topic {topic}", Some(Manual)),
    ("pause_topic", "Paused the topic {topic}", Some(Manual)),
    ("resume_topic", "Resumed the topic {topic}", Some(Manual)),
    ("put_group", "Positioned the group {group} of {topic}", Some(Manual)),
    ("put_schedule", "Set the schedule {name} of {topic}", Some(Manual)),
    ("add_member", "Added a server", Some(Manual)),
    ("update_member", "Changed the addresses of server {id}", Some(Manual)),
    ("promote_member", "Promoted server {id}", Some(Manual)),
    ("demote_member", "Demoted server {id}", Some(Manual)),
    ("transfer_leadership", "Transferred the leadership", Some(Manual)),
    ("connect_channel", "Saved the connection to {channel}", Some(Credentials)),
    ("pair_checkout", "Revealed the checkout secret of {channel}", Some(Credentials)),
    ("put_feed", "Set up the feed {feed}", Some(Credentials)),
    ("put_setting", "Saved the setting {name}", Some(Credentials)),
    ("revoke_access", "Revoked access", Some(Credentials)),
    ("export_key", "Exported the recovery key", Some(Credentials)),
    ("import_key", "Imported a recovery key", Some(Credentials)),
    ("rotate_keys", "Rotated the cluster's keys", Some(Credentials)),
    ("invite_node", "Invited a server", Some(Credentials)),
    ("withdraw_invitation", "Withdrew the invitation of a server", Some(Credentials)),
    ("invite_user", "Invited a person", Some(People)),
    ("reset_user", "Reset the login of {name}", Some(People)),
    ("put_user", "Changed the role of {name}", Some(People)),
    ("remove_user", "Removed the person {name}", Some(People)),
    ("enable_totp", "Turned on two-step sign-in", Some(People)),
    ("disable_totp", "Turned off two-step sign-in", Some(People)),
    ("reset_totp", "Reset two-step sign-in of {name}", Some(People)),
    ("delete_channel", "Disconnected {channel}", Some(Removed)),
    ("delete_feed", "Removed the feed {feed}", Some(Removed)),
    ("reject_feed_file", "Discarded the held file of {feed}", Some(Removed)),
    ("remove_setting", "Removed the setting {name}", Some(Removed)),
    ("cancel_stocktake", "Discarded a stocktake", Some(Removed)),
    ("delete_topic", "Deleted the topic {topic}", Some(Removed)),
    ("delete_group", "Deleted the group {group} of {topic}", Some(Removed)),
    ("delete_schedule", "Deleted the schedule {name} of {topic}", Some(Removed)),
    ("delete_message", "Deleted a message of {topic}", Some(Removed)),
    ("delete_dead", "Deleted a dead letter of {topic}", Some(Removed)),
    ("remove_member", "Removed server {id}", Some(Removed)),
    ("push_channel", "Requested an update of {channel}", Some(Performed)),
    ("rebalance", "Rebalanced the allocations", Some(Performed)),
    ("take_opening_count", "Took the opening count from {channel}", Some(Performed)),
    ("resync_channel", "Resynchronised {channel}", Some(Performed)),
    ("begin_channel_test", "Tested {channel}", Some(Performed)),
    ("release_checkout_hold", "Released a checkout in {channel}", Some(Performed)),
    ("confirm_reservation", "Confirmed a reservation", Some(Performed)),
    ("release_reservation", "Released a reservation", Some(Performed)),
    ("redrive", "Retried dead letters of {topic}", Some(Performed)),
    ("activate_cluster", "Activated the restored cluster", Some(Performed)),
    ("confirm_clock", "Confirmed the clock of a server", Some(Performed)),
    ("former_disk_destroyed", "Wrote off the former disk of server {id}", Some(Performed)),
];

/// The operations that become a change when sent with a change key. The state's rules name those changes.
pub const NAMED_BY_RULES: &str = "book_movements put_sku rename_sku merge_sku archive_sku \
    unarchive_sku unlink_listings close_order take_return";

/// Returns true if a `Change-Key` has an effect on an operation.
#[must_use]
pub fn takes_change_key(operation: &str) -> bool {
    named(operation).is_some() || NAMED_BY_RULES.split(' ').any(|id| id == operation)
}

/// The name of an operation, and the reason why it has no undo.
#[must_use]
pub fn named(operation: &str) -> Option<(&'static str, Option<Permanence>)> {
    NAMED.iter().find(|(id, ..)| *id == operation).map(|&(_, name, reason)| (name, reason))
}

/// The kind of an operation's note. Every reader may know of channels, feeds and topics.
pub(super) fn kind(route: &Route) -> ChangeKind {
    let is_public = matches!(route.scope, Some(Scope::Stock | Scope::Write))
        || matches!((route.path)().split('/').nth(2), Some("channels" | "feeds" | "topics"));
    if is_public { ChangeKind::Settings } else { ChangeKind::Administration }
}
