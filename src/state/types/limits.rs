//! All limits of this crate, and the relations between them.
//!
//! `make reference` turns the sections and comments of this file into `docs/reference/limits.md`.

use crate::Millis;

/// One second.
pub const SECOND_MS: Millis = 1_000;
/// One minute.
pub const MINUTE_MS: Millis = 60 * SECOND_MS;
/// One hour.
pub const HOUR_MS: Millis = 60 * MINUTE_MS;
/// One day.
pub const DAY_MS: Millis = 24 * HOUR_MS;

// # Stock and bundles

/// The largest quantity of one movement or order line. A larger one is a mistake (Shopify refuses the same:
/// `INVALID_QUANTITY_TOO_HIGH` above 1,000,000,000).
pub const QUANTITY_MAX: i64 = 1_000_000_000;
/// The most that a level may hold in either direction. Reaching it is an error, never a wrap.
pub const LEVEL_MAX: i64 = 1 << 53;
/// Characters of a SKU, a location, a channel's name, a reference, or the id of an order or a line.
pub const NAME_LEN_MAX: usize = 256;
/// Bytes of a product name.
pub const TITLE_LEN_MAX: usize = 1_024;
/// Renames and merges of SKUs. Further ones are rejected.
pub const RENAMES_MAX: usize = 1_000_000;
/// Former names of a SKU whose movements its history shows. Beyond it, the oldest is left out.
pub const FORMER_NAMES_MAX: usize = 100;
/// Bytes of a barcode.
pub const BARCODE_LEN_MAX: usize = 64;
/// Bytes of an image URL.
pub const PICTURE_LEN_MAX: usize = 1_024;
/// Recipes kept for the units of one bundle at one location that were sold without an order.
pub const SOLD_RECIPES_MAX: usize = 8;
/// Movements in one request.
pub const REQUEST_MOVEMENTS_MAX: usize = 1_000;
/// References of incoming shipments for one SKU at one location.
pub const INCOMING_REFERENCES_MAX: usize = 1_000;
/// Reservations of an ERP that a level lists, and likewise its expected receipts. Further ones are added up.
pub const OPEN_MOVES_MAX: usize = 50;
/// SKUs that one unit of a bundle takes out of stock.
pub const KIT_COMPONENTS_MAX: usize = 100;
/// Bundles that contain one SKU. Each movement of the SKU looks at all of them.
pub const KITS_OF_SKU_MAX: usize = 100;
/// Bundles within bundles.
pub const KIT_DEPTH_MAX: usize = 5;
/// Units of one SKU in one unit of a bundle. With this limit, the largest quantity of a bundle stays within the bounds
/// of a level.
pub const KIT_UNITS_MAX: i64 = 10_000;
/// Age of its last reading at which a read-only location is no longer offered.
pub const MIRROR_OUTDATED_MS: Millis = HOUR_MS;
/// Earlier unit costs that a SKU keeps. Beyond that, the one that applied for the shortest time is dropped.
pub const PAST_COSTS_MAX: usize = 500;
/// Counts that a level keeps. A late movement is placed exactly while one of them stands.
pub const LEVEL_COUNTS_MAX: usize = 5;
/// Counts that a level keeps of each of two merged SKUs.
pub const SIDE_COUNTS_MAX: usize = 4 * LEVEL_COUNTS_MAX;
/// Listings, and lines of open orders, by which a late report finds its side of a merge.
pub const SIDE_SOURCES_MAX: usize = 100;
/// Movements of one level that an ERP did not report, and whose times are kept. Older ones are added up.
pub const OTHER_MOVEMENTS_MAX: usize = 8;

// # Orders

/// Lines of one order.
pub const ORDER_LINES_MAX: usize = 1_000;
/// Removals (refund lines) kept for one order line.
pub const LINE_REMOVALS_MAX: usize = 100;
/// Former products, and moves between locations, that are kept for one order line.
pub const LINE_CHANGES_MAX: usize = 8;
/// Pending order fetches above which the originals of copied orders are no longer looked up.
pub const GUESSED_RELOADS_MAX: usize = 1_000;
/// Maximum age of a copied order whose original is looked up.
pub const GUESSED_WITHIN_MS: Millis = 14 * DAY_MS;
/// Order lines that one command moves to another location. The rest follows with the next ticks.
pub const MOVED_PER_COMMAND_MAX: usize = 1_000;
/// Orders whose manually recorded returns are kept.
pub const RETURNED_ORDERS_MAX: usize = 200_000;
/// Manually recorded returns of one order.
pub const ORDER_RETURNS_MAX: usize = 1_000;
/// A closed order without an update for this long is forgotten. An older event becomes a dead letter.
pub const ORDER_KEEP_MS: Millis = 180 * DAY_MS;
/// Orders that are kept whole. Beyond it, the oldest finished ones become summaries. Open
/// ones stay.
pub const ORDERS_MAX: usize = 4_000_000;
/// Summaries of order lines and of movements: with the whole orders, 100,000 orders of two lines a day for 180 days.
/// Beyond it, an old one is forgotten, and counted.
pub const SUMMARIES_MAX: usize = 28_000_000;
/// Entries that one command turns into summaries: more than it can add.
pub const SUMMARISED_PER_COMMAND_MAX: usize = 2 * REQUEST_MOVEMENTS_MAX;
/// Orders that wait to be fetched. Beyond it, a request to fetch one becomes a dead letter.
pub const RELOADS_MAX: usize = 100_000;
/// Facts of one order that wait for the reason of its cancellation. Further ones are recorded at once.
pub const DEFERRED_FACTS_MAX: usize = 32;
/// Dead letters that one order remembers, to take them off the list when its last line is recorded.
pub const ORDER_LETTERS_MAX: usize = 16;
/// Numbers that one order may name as those of its original.
pub const ORIGINAL_NUMBERS_MAX: usize = 4;
/// Orders that report one sale: the original and its copies. A further copy counts as a sale of its own.
pub const SALE_ORDERS_MAX: usize = 8;
/// Characters from which the number of an order is taken to be unique among all channels. Those of Amazon, eBay,
/// Walmart and Shopify have 13 or more.
pub const DISTINCT_NUMBER_LEN: usize = 10;
/// Time between an order and its copy in an ERP, if only the number and the goods say that it is one.
pub const COPIED_WITHIN_MS: Millis = 3 * DAY_MS;
/// An order that is entered this long after its units left is history, even if its channel was known by then.
pub const HISTORY_AFTER_MS: Millis = 30 * DAY_MS;
/// Unpaid orders that hold units at the same time. A further one becomes a dead letter.
pub const UNPAID_ORDERS_MAX: usize = 100_000;

// # Channels and listings

/// Channels of a cluster.
pub const CHANNELS_MAX: usize = 256;
/// Allocation policies.
pub const POLICIES_MAX: usize = 100;
/// SKUs that all allocation policies together list in `skus`.
pub const POLICY_SKUS_MAX: usize = 5_000;
/// SKUs that one step of a walk over all of them looks at, or that one request to rebalance may name.
pub const WALKED_SKUS_MAX: usize = 1_000;
/// Listings in one report of measurements.
pub const MEASURED_MAX: usize = 500;
/// Locations that one channel or channel location sells from.
pub const SUM_LOCATIONS_MAX: usize = 32;
/// Channel locations of one channel: more than any marketplace allows.
pub const PLACES_MAX: usize = 1_000;
/// Listings of a SKU on one channel. All are checked when the SKU changes.
pub const LISTINGS_ON_CHANNEL_MAX: usize = 100;
/// Bytes of the ids that sell the stock of one listing. A product has up to some hundred variations.
pub const ALSO_LEN_MAX: usize = 8 * 1024;
/// Settings of one listing.
pub const LISTING_SETTINGS_MAX: usize = 16;
/// Listings in one request.
pub const LISTING_ROWS_MAX: usize = 1_000;
/// Channel product ids that are mapped to a SKU. Beyond it, no more are learned from payloads.
pub const NAMES_MAX: usize = 4_000_000;
/// Order lines and movements that wait for a mapping. Beyond it, they are only listed as dead letters, and are recorded
/// with the next fact about them.
pub const WAITING_MAX: usize = 100_000;
/// Listings of all catalogues together.
pub const CATALOGUE_ENTRIES_MAX: usize = 4_000_000;
/// Listings that wait to be fetched.
pub const WANTED_LISTINGS_MAX: usize = 10_000;
/// Listings that wait to be fetched while order lines wait for them.
pub const AWAITED_LISTINGS_MAX: usize = 200;
/// How long an order line waits for its listing to be fetched.
pub const LISTING_AWAITED_MS: Millis = 30 * SECOND_MS;
/// Listings of one channel that may have one SKU as their text, and still link themselves.
pub const SAME_TEXT_MAX: usize = 10;
/// How long the links of a removed channel or a deleted listing are kept.
pub const LINKS_KEEP_MS: Millis = 30 * DAY_MS;
/// Order lines and movements that one command records after they waited for a mapping. The rest follows with the next
/// ticks.
pub const WAITERS_PER_COMMAND_MAX: usize = 256;
/// Levels in the backlog of a new connection. The orders of further ones lower other shops at once.
pub const BACKLOG_LEVELS_MAX: usize = 50_000;
/// The largest quantity that becomes a first count without confirmation. A larger one may be a barcode.
pub const FIRST_COUNT_MAX: i64 = 100_000;
/// How long the new listing of another shop can dispute a first count. It exceeds any channel's time to list an order.
pub const FIRST_COUNT_OPEN_MS: Millis = 2 * HOUR_MS;
/// The longest pause of a channel that ends by itself.
pub const PAUSE_MS_MAX: Millis = DAY_MS;
/// Listings of a channel that are checked when all its orders have arrived.
pub const LOOKED_AT_ONCE_MAX: usize = 4_096;
/// Bytes of the reason for a pause or a failure.
pub const REASON_LEN_MAX: usize = 1024;

// # Pushes and polls

/// SKUs in one push intent.
pub const INTENT_SKUS_MAX: usize = 250;
/// The longest time for which the test of a channel lowers a listing.
pub const TEST_PUSH_MS: Millis = 5 * MINUTE_MS;
/// Time after a count in an ERP during which polls follow one another, until two find the same difference.
pub const COUNT_POLLS_MS: Millis = 5 * MINUTE_MS;
/// Time without an order or a complete poll after which missing units are overdue. They stay off sale.
pub const UNEXPLAINED_KEEP_MS: Millis = 15 * MINUTE_MS;
/// Differences of one listing that wait for orders. Further ones are added to the newest.
pub const UNEXPLAINED_MAX: usize = 16;
/// How long a channel may take to apply a single call whose response was lost. An order that explains the effect of
/// that call arrives within the same time.
pub const SETTING_KEEP_MS: Millis = 20 * SECOND_MS;
/// How long a channel may, exceptionally, still apply a call whose response was lost. A difference that this explains
/// is not drift.
pub const LATE_SETTING_KEEP_MS: Millis = 30 * MINUTE_MS;
/// How long a channel may take to apply a feed. Its sender waits for its end for less time.
pub const FEED_KEEP_MS: Millis = 30 * MINUTE_MS;
/// By how much an event must be older than the connection of its channel, by the channel's clock, to count as earlier.
/// The clocks may be apart.
pub const LATE_MS: Millis = 14 * MINUTE_MS;
/// A sale must be on every other channel within this time.
pub const WINDOW_SALE_MS: Millis = 5 * SECOND_MS;
/// A return or a cancellation must be on every other channel within this time.
pub const WINDOW_RETURN_MS: Millis = MINUTE_MS;
/// A receipt or an adjustment must be on every channel within this time.
pub const WINDOW_ADJUSTMENT_MS: Millis = 5 * MINUTE_MS;
/// How long the owner of a channel may send after it last proposed something for it. The owner counts on its own clock,
/// from before it proposed.
pub const LEASE_MS: Millis = 10 * SECOND_MS;
/// How far cluster time may run ahead of an owner's clock within a lease. Two leaders may be apart by this much,
/// because each is within 5 s of the others' median.
pub const AGREED_AHEAD_MS: Millis = 10 * SECOND_MS;
/// How long after its owner's last proposal another node may claim a channel, in cluster time.
pub const CLAIM_AFTER_MS: Millis = LEASE_MS + AGREED_AHEAD_MS + 5 * SECOND_MS;
/// How old a reading may be when a feed raises a listing whose SKU is split. Single calls read by themselves.
pub const READING_KEEP_MS: Millis = 15 * MINUTE_MS;
/// How long a channel may take until it lists an order in a poll for changes.
pub const LISTED_WITHIN_MS: Millis = 3 * MINUTE_MS;
/// Replaces [`LISTED_WITHIN_MS`] for a channel that has orders and stock in one database.
pub const LISTED_AT_ONCE_MS: Millis = 10 * SECOND_MS;
/// Replaces [`LISTED_WITHIN_MS`] for a channel that lists an order only once it is paid.
pub const PAID_WITHIN_MS: Millis = HOUR_MS;
/// How long units are missing before the channel's orders are polled. Most webhooks arrive within this time.
pub const ASKED_AFTER_MS: Millis = 8 * SECOND_MS;
/// Listings of a channel that must be emptied without orders for a second writer to be evident.
pub const FALLS_TOGETHER_MIN: usize = 10;
/// The first backoff before a quantity that a second writer keeps overwriting is set again.
pub const OVERWRITE_PAUSE_MIN_MS: Millis = 10 * SECOND_MS;
/// The longest backoff before an overwritten quantity is set again.
pub const OVERWRITE_PAUSE_MAX_MS: Millis = 10 * MINUTE_MS;
/// Within this time, a wrong number that returns has the same cause. It is longer than any wait for orders.
pub const OVERWRITE_KEEP_MS: Millis = 3 * HOUR_MS;
/// Time until a rejected push is retried, if nothing about the listing changes.
pub const FAILED_RETRY_MS: Millis = DAY_MS;
/// Time until the first retry of a rejected push, if the listing shows more than its target.
pub const FAILED_LOWERING_RETRY_MS: Millis = 15 * SECOND_MS;

// # Reservations and checkouts

/// Lines of one reservation.
pub const RESERVATION_LINES_MAX: usize = 100;
/// Reservations that hold units at the same time. Beyond it, no more are granted.
pub const RESERVATIONS_MAX: usize = 1_000_000;
/// The shortest duration of a reservation.
pub const RESERVATION_TTL_MIN_MS: Millis = SECOND_MS;
/// The longest duration of a reservation.
pub const RESERVATION_TTL_MAX_MS: Millis = 30 * DAY_MS;
/// How long a reservation is kept after its end.
pub const RESERVATION_KEEP_MS: Millis = DAY_MS;
/// SKUs with escrow. The search for due grants looks at all of them.
pub const ESCROW_SKUS_MAX: usize = 10_000;
/// Quotas granted with one command.
pub const GRANTS_MAX: usize = 1_000;
/// Reservations and quotas of a destroyed holder that one command returns. The rest follows with the next ticks.
pub const RETURNED_PER_COMMAND_MAX: usize = 256;
/// Journals of quotas that are known. Beyond it, the oldest is forgotten, closed ones first.
pub const BOOKS_MAX: usize = 256;
/// The time after which a node's spending counts half as much for its share of the quotas.
pub const DEMAND_HALF_LIFE_MS: Millis = HOUR_MS;
/// Locations in the order in which reservations draw from them.
pub const LOCATIONS_MAX: usize = 1_000;
/// With so many unpaid orders, a checkout is checked and holds nothing. The other half is left to the channels' own
/// holds.
pub const CHECKOUT_HOLDS_MAX: usize = UNPAID_ORDERS_MAX / 2;
/// Orders whose last checkout is remembered. The oldest is forgotten first.
pub const CHECKOUTS_MAX: usize = 2 * UNPAID_ORDERS_MAX;
/// Listings that the refusal of a checkout names.
pub const LACKING_LISTINGS_MAX: usize = 10;

// # Imports and receipts

/// How long a change is kept, and can be undone.
pub const CHANGE_KEEP_MS: Millis = 90 * DAY_MS;
/// Changes that are kept. Beyond it, the oldest is forgotten, one of a feed first.
pub const CHANGES_MAX: usize = 20_000;
/// Changes that one person or token has made without a file. Beyond it, the oldest of these is forgotten.
pub const ACTIONS_PER_TOKEN_MAX: usize = 4_000;
/// Bytes that are kept for undoing changes. A level that changes takes about 35.
pub const UNDO_BYTES_MAX: u64 = 256 << 20;
/// Rows of one piece of a change. A receipt is one piece, and also names the lines that its file lacks.
pub const CHANGE_ROWS_MAX: usize = 2 * RECEIPT_LINES_MAX;
/// Rows from which one command takes no further piece to undo.
pub const UNDONE_PER_COMMAND_MAX: usize = 1_000;
/// Rows that an undo names among those that it cannot undo.
pub const UNDO_REASONS_MAX: usize = 20;
/// Partial receipts of one line that keep their own time. Beyond it, the two oldest are merged.
pub const ARRIVAL_BATCHES_MAX: usize = 8;
/// Lines of a purchase order or a transfer.
pub const DOCUMENT_LINES_MAX: usize = 50_000;
/// Lines of one file or request that orders or receives goods.
pub const RECEIPT_LINES_MAX: usize = 10_000;
/// References that goods are received against, and the lines of single receipts. Beyond it, the oldest is forgotten.
pub const RECEIPTS_MAX: usize = 100_000;
/// How long a receipt's reference is kept after its last file.
pub const RECEIPT_KEEP_MS: Millis = 365 * DAY_MS;
/// Scheduled stock feeds.
pub const FEEDS_MAX: usize = 100;
/// Stocktakes that are kept. Beyond it, the oldest one that has ended is forgotten.
pub const STOCKTAKES_MAX: usize = 50;
/// Counted or selected SKUs of one stocktake.
pub const STOCKTAKE_LINES_MAX: usize = 100_000;
/// Counts in one request to a stocktake, and SKUs in its selection.
pub const STOCKTAKE_BATCH_MAX: usize = 10_000;

// # Audits, drift and alerts

/// How long notices are kept.
pub const NOTICE_KEEP_MS: Millis = 7 * DAY_MS;
/// Findings of one audit that are kept. Beyond it, the audit is incomplete.
pub const FINDINGS_MAX: usize = 20_000;
/// Findings or repairs in one command.
pub const AUDIT_BATCH_MAX: usize = 500;
/// Notices that are kept. Beyond it, the oldest are dropped.
pub const NOTICES_MAX: usize = 100_000;
/// Errors that one node reports.
pub const NODE_FAULTS_MAX: usize = 200;
/// Characters of the reason of a node's error, or of a failed message.
pub const FAULT_LEN_MAX: usize = 1_000;
/// Recipients of alerts.
pub const RECIPIENTS_MAX: usize = 20;
/// Alerts that are remembered as sent to one recipient. Beyond it, some are sent again.
pub const SENT_ITEMS_MAX: usize = 20_000;
/// Conditions that are snoozed or dismissed at one time.
pub const HIDDEN_ITEMS_MAX: usize = 500;
/// Bytes of the id of a hidden item, and of the code and the parameters of a node's error.
pub const CONDITION_BYTES_MAX: usize = 8 << 10;
/// The smallest difference that raises an alert, unless it took the last units.
pub const DRIFT_MIN: i64 = 3;
/// How far the clocks of a channel and of the cluster may be apart. Units that were sold or put back on sale within
/// this time of a reading may or may not be in it.
pub const CLOCKS_APART_MS: Millis = 2 * MINUTE_MS;
/// How long a drift waits for a decision, unless it keeps units off sale.
pub const DRIFT_KEEP_MS: Millis = 90 * DAY_MS;
/// Drifts that wait for a decision. Beyond it, the oldest is forgotten, unless it keeps units off sale.
pub const DRIFTS_MAX: usize = 10_000;
/// An edit by more units than this, and by more than [`EDIT_FACTOR_MAX`] times the former quantity, is implausible.
pub const EDIT_UNITS_MAX: i64 = 10_000;
/// The factor that an implausible edit exceeds, in addition to [`EDIT_UNITS_MAX`].
pub const EDIT_FACTOR_MAX: i64 = 10;
/// A listing is quiet this long after its last order or lowering. An earlier edit may be another program's response.
pub const QUIET_AFTER_MS: Millis = 5 * MINUTE_MS;
/// How far a shop's clock may be ahead unnoticed. An order explains no reading from longer before its time.
pub const CLOCK_AHEAD_MS: Millis = SECOND_MS;
/// Within this time after a shop's number became a count, an earlier order is not deducted again, and the same increase
/// needs a person.
pub const COUNTED_KEEP_MS: Millis = 12 * HOUR_MS;
/// Listings with waiting edits that count as many, if the shop should have reported them and did not.
pub const UNREPORTED_TOGETHER_MIN: usize = 3;
/// Listings of a channel that wait to be read or pushed. Beyond it, the check for drift pauses, so that sales never
/// wait behind it.
pub const RECONCILED_AT_ONCE_MAX: usize = 250;

// # Users and settings

/// Settings that the cluster keeps: mail, backups, and each chat and token.
pub const STORED_SETTINGS_MAX: usize = 100;
/// Users of a cluster.
pub const PEOPLE_MAX: usize = 200;
/// Sessions of one user. One more ends the oldest.
pub const PERSON_SESSIONS_MAX: usize = 20;
/// How long a user stays signed in.
pub const PERSON_SESSION_MS: Millis = 14 * DAY_MS;
/// How long the link that sets a password is valid.
pub const PERSON_INVITATION_MS: Millis = 7 * DAY_MS;

// # Events and idempotency

/// How long an event's deduplication key is kept, unless its channel sets another window.
pub const DEDUP_WINDOW_DEFAULT_MS: Millis = 7 * DAY_MS;
/// The longest deduplication window that a channel may set. A longer one is capped.
pub const DEDUP_WINDOW_MAX_MS: Millis = 90 * DAY_MS;
/// The longest time over which a sender is known to repeat an event by itself: Shopify, 8 tries in 4 hours.
pub const SENDER_RETRY_MAX_MS: Millis = 4 * HOUR_MS;
/// Deduplication keys of events. Early evictions shorten the window, and are counted.
pub const DELIVERY_KEYS_MAX: usize = 4_000_000;
/// How long the first response to an `Idempotency-Key` is repeated.
pub const ANSWER_KEEP_MS: Millis = DAY_MS;
/// Responses that are stored for idempotency keys: eleven a second, all day. Early evictions are counted.
pub const ANSWERS_MAX: usize = 1_000_000;
/// Responses of topics that are kept. Those about leases have the same limit, and are counted separately.
pub const TOPIC_ANSWERS_MAX: usize = 500_000;
/// Bytes of stored responses, for each of the three kinds. A response about 1,000 messages is as long as several
/// hundred others.
pub const ANSWER_BYTES_MAX: u64 = 256 << 20;
/// How long the id of a requested movement is kept. A second movement with the same id changes nothing.
pub const MOVEMENT_ID_KEEP_MS: Millis = 90 * DAY_MS;
/// Movement ids that are kept whole, separately from the keys of events. Beyond it, the oldest become summaries.
pub const MOVEMENT_IDS_MAX: usize = 2_000_000;
/// Dead letters in the list. Beyond it, the oldest leaves the list, and is counted.
pub const DEAD_LETTERS_MAX: usize = 100_000;
/// How long an erasure request is kept, for nodes that are down or replay their log.
pub const ERASURE_KEEP_MS: Millis = 30 * DAY_MS;
/// Subjects of all erasure requests. Beyond it, the oldest is forgotten.
pub const ERASURES_MAX: usize = 200_000;
/// Subjects of one erasure request.
pub const ERASURE_SUBJECTS_MAX: usize = 3_000;
/// Ids of movements that channels reported. Beyond it, the oldest become summaries.
pub const MOVED_MAX: usize = 2_000_000;

// # Queue

/// Topics of the queue.
pub const TOPICS_MAX: usize = 1_000;
/// Groups of one topic.
pub const GROUPS_MAX: usize = 32;
/// Schedules of one topic.
pub const SCHEDULES_MAX: usize = 100;
/// Keys of one topic that are paused.
pub const PAUSED_KEYS_MAX: usize = 10_000;
/// Messages of all topics together.
pub const QUEUE_MESSAGES_MAX: u64 = 10_000_000;
/// Dedup ids of all topics together. Beyond it, the oldest is forgotten early.
pub const DEDUP_IDS_MAX: usize = 2_000_000;
/// Messages in one request to publish, to redrive, to forget or to remove.
pub const REQUEST_MESSAGES_MAX: usize = 1_000;
/// Bytes of one message's body.
pub const MESSAGE_BYTES_MAX: usize = 256 * 1024;
/// Messages in one lease.
pub const LEASE_MESSAGES_MAX: u32 = 1_000;
/// Bytes of the bodies in one lease.
pub const LEASE_BYTES_MAX: u64 = 8 << 20;
/// Runs of neighbouring messages in one lease under an `Idempotency-Key`. Each is kept with the response.
pub const GRANTED_RUNS_MAX: usize = 32;
/// The shortest lease of a message.
pub const LEASE_MIN_MS: Millis = SECOND_MS;
/// The longest lease of a message.
pub const LEASE_MAX_MS: Millis = 12 * HOUR_MS;
/// The longest delay of a message or of another attempt.
pub const DELAY_MAX_MS: Millis = 90 * DAY_MS;
/// Messages that one group may have started and not finished, including those that wait behind others of their key.
/// Beyond it, the group starts no more.
pub const HELD_MAX: usize = 5_000_000;
/// Messages that the requests of one command may scan for one that is ready or may be dropped, besides as many as each
/// request is about.
pub const LOOKED_AT_MAX: usize = 4_096;
/// Dead letters of one group. Beyond it, the oldest is dropped, and counted.
pub const GIVEN_UP_MAX: usize = 100_000;
/// Keys of one group that have reached their rate limit. Beyond it, nothing is leased until one of them is open again.
pub const CLOSED_KEYS_MAX: usize = 100_000;
/// How long a group's dead letters are kept.
pub const DEAD_KEEP_MS: Millis = 30 * DAY_MS;
/// Messages that one command drops because they are old, or because their topic or group was deleted.
pub const WALKED_PER_COMMAND_MAX: usize = 256;
/// Clean-up steps of one command, for deleted or moved groups and for keys whose limits were changed: as many as its
/// requests may scan.
pub const SWEPT_PER_COMMAND_MAX: usize = 4_096;
/// Clean-up steps that are done at once with a request. The rest follows with the next ticks.
pub const SWEPT_AT_ONCE_MAX: usize = 256;

// # Cluster

/// The latest cluster time: the end of the year 9999. A later stamp counts as this, so that no sum of a time and a
/// duration can overflow and stop every node.
pub const TIME_MAX: Millis = 253_402_300_799_999;
/// Checkpoints whose reports are kept.
pub const CHECKPOINTS_MAX: usize = 4;
/// Nodes that may report on one checkpoint.
pub const REPORTS_MAX: usize = 64;
/// Unexpired invitations for new nodes.
pub const INVITATIONS_MAX: usize = 1_000;
/// Removed nodes that are remembered.
pub const REMOVED_NODES_MAX: usize = 1_000;
/// Process starts of one node whose sequences are remembered.
pub const INCARNATIONS_MAX: usize = 8;
/// Keys, orders or responses that one command drops at most, so that no command is slow.
pub const EXPIRED_PER_COMMAND_MAX: usize = 256;

const _: () = assert!(
    CLAIM_AFTER_MS > LEASE_MS + AGREED_AHEAD_MS,
    "two owners of a channel would send at once"
);
const _: () = assert!(SETTING_KEEP_MS <= FEED_KEEP_MS, "a feed takes longer than a call");
const _: () = assert!(
    LISTED_WITHIN_MS < UNEXPLAINED_KEEP_MS,
    "a poll would never be what tells that sales are in"
);
const _: () = assert!(
    DEDUP_WINDOW_DEFAULT_MS > SENDER_RETRY_MAX_MS,
    "a sender's last retry would count as a new delivery"
);
const _: () = assert!(
    ORDER_KEEP_MS > DEDUP_WINDOW_MAX_MS && DEDUP_WINDOW_MAX_MS >= DEDUP_WINDOW_DEFAULT_MS,
    "an order must outlive the keys of the deliveries about it"
);
const _: () = assert!(
    QUANTITY_MAX < LEVEL_MAX / KIT_UNITS_MAX,
    "the largest quantity of a kit must fit the levels of its components"
);
const _: () = assert!(
    QUANTITY_MAX < LEVEL_MAX / 1_000_000,
    "a million of the largest movements must fit a level"
);
