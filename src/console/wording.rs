//! A merchant's words for refusals and reasons that have no error code.
//!
//! The state stores these texts, or programs read them, so they are reworded only when they are shown.

/// Phrases of the API, and their wording. Only whole phrases match, so names stay as they are.
const PHRASES: &[(&str, &str)] = &[
    ("a node holds \"", "a server holds \""),
    ("until the nodes have returned them", "until the servers have returned them"),
    ("a cluster has at most", "you can have at most"),
    ("too many channels, policies or", "too many shops, rules or"),
    ("too many channels", "too many shops"),
    ("the location of a channel cannot", "the location of a shop cannot"),
    ("is the channel's own place", "is the shop's own location"),
    ("when a channel or a feed reports", "when a shop or a feed reports"),
    ("one value counts for all channels", "one value counts for all shops"),
    ("the channel is paused", "the shop is paused"),
    ("the channel reports this quantity", "the shop reports this quantity"),
    ("found that the channel was right", "found that the shop was right"),
    ("the channel names another of its places", "the shop names another of its locations"),
    (
        "the channel shows them at another of its places",
        "the shop shows them at another of its locations",
    ),
    ("in the node's own network", "in the server's own network"),
    ("this node is not part of a cluster yet", "this server is not set up yet"),
    ("this node was removed from the cluster", "this server was removed"),
    ("this node is too far behind", "this server is too far behind"),
    ("another node leads now", "another server leads now"),
    ("the time until which it is to be closed is over", "“Sell again on” must be a future day"),
    ("day: today or earlier, such as 2026-12-31", "choose today or an earlier day"),
    (
        "a buffer is units (2), a part of the share (\"5%\") or \"auto\"",
        "safety stock is a number, a part of up to 100%, or “auto”",
    ),
    (
        "levels need the columns sku and on_hand, movements kind, sku and quantity; these are",
        "the file needs a column of SKUs and a column of quantities. Its columns are",
    ),
    (": on_hand: ", ": On hand: "),
    ("backup.schedule: ", "“Every day at”: "),
    ("notify.mail.digest: ", "“Low-stock digest at”: "),
    ("is no schedule like \"0 6", "is neither a time like 18:30 nor a schedule like \"0 6"),
    ("under Settings, or in the section [notify] of each config file", "under Settings"),
    ("cursor: send `next` of the page before", "this list has no such page"),
];

/// The text with each known phrase reworded, also at the start of a sentence.
pub(crate) fn plain(text: &str) -> String {
    PHRASES.iter().fold(text.to_owned(), |text, &(stored, shown)| {
        text.replace(stored, shown).replace(&capitalised(stored), &capitalised(shown))
    })
}

/// Like [`plain`], with labels in place of setting keys.
pub(crate) fn labelled(text: &str) -> String {
    schema::labels::labelled(&plain(text))
}

pub(crate) fn capitalised(text: &str) -> String {
    let mut words = text.to_owned();
    words.get_mut(..1).map(str::make_ascii_uppercase);
    words
}
