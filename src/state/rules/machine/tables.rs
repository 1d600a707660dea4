//! How full the tables of the state are, and how much of its other limits is used.

use crate::engine::Engine;
use crate::limits;
use crate::queue::{Group, Topic};

pub use records::machine::tables::{LimitUse, TableUse, WhenFull};

impl Engine {
    /// The limits besides those of the [tables](Self::tables).
    pub fn limits(&self) -> impl Iterator<Item = LimitUse> {
        let (data, usage) = (&self.data, LimitUse::new::<usize>);
        let topic = |used: &dyn Fn(&Topic) -> usize| {
            data.queue.topics.values().map(|topic| used(topic)).max().unwrap_or(0)
        };
        let group = |used: fn(&Group) -> usize| {
            topic(&|topic| topic.groups.values().map(used).max().unwrap_or(0))
        };
        let sent = data.attention.recipients.values().map(|recipient| recipient.sent.len());
        let all = [
            usage("changes", data.changes.by_id().len(), limits::CHANGES_MAX),
            LimitUse::new("undo_bytes", data.changes.bytes, limits::UNDO_BYTES_MAX),
            usage("notices", data.notices.entries().len(), limits::NOTICES_MAX),
            usage("unmapped_lines", data.names.waiters, limits::WAITING_MAX),
            usage("returned_orders", data.returns.entries().len(), limits::RETURNED_ORDERS_MAX),
            usage("checkouts", data.checkouts.entries().len(), limits::CHECKOUTS_MAX),
            usage("orders_to_fetch", data.reloads.len(), limits::RELOADS_MAX),
            usage(
                "listings_to_fetch",
                data.catalogues.requested.len(),
                limits::WANTED_LISTINGS_MAX,
            ),
            usage("awaited_listings", data.catalogues.awaited.len(), limits::AWAITED_LISTINGS_MAX),
            usage("listing_ids", data.names.table.len(), limits::NAMES_MAX),
            usage("renames", data.names.renames.count, limits::RENAMES_MAX),
            usage("policies", data.policies.len(), limits::POLICIES_MAX),
            usage("locations", data.locations.len(), limits::LOCATIONS_MAX),
            usage("quota_journals", data.escrow.holders().len(), limits::BOOKS_MAX),
            usage("sent_items", sent.max().unwrap_or(0), limits::SENT_ITEMS_MAX),
            usage("hidden_items", data.attention.hidden.len(), limits::HIDDEN_ITEMS_MAX),
            usage(
                "topic_paused_keys",
                topic(&|topic| topic.paused_keys.len()),
                limits::PAUSED_KEYS_MAX,
            ),
            usage("topic_groups", topic(&|topic| topic.all_groups().count()), limits::GROUPS_MAX),
            usage("topic_schedules", topic(&|topic| topic.schedules.len()), limits::SCHEDULES_MAX),
            usage("group_dead_letters", group(|group| group.dead.len()), limits::GIVEN_UP_MAX),
            usage("group_unfinished", group(|group| group.held.len()), limits::HELD_MAX),
            usage(
                "group_limited_keys",
                group(|group| group.closed_keys.len()),
                limits::CLOSED_KEYS_MAX,
            ),
        ];
        // Each topic sets these limits for itself.
        let fullest = |name, measure: fn(&Topic) -> [u64; 2]| {
            let share = |[used, max]: &[u64; 2]| used.saturating_mul(1_000) / max.max(&1);
            let fullest = data.queue.topics.values().map(|topic| measure(topic)).max_by_key(share);
            let [used, max] = fullest.unwrap_or_default();
            LimitUse::new(name, used, max)
        };
        let of_topics = [
            fullest("topic_messages", |topic| [topic.depth(), topic.settings.messages_max]),
            fullest("topic_bytes", |topic| [topic.bytes, topic.settings.bytes_max]),
        ];
        all.into_iter().chain(of_topics).chain(data.responses.limits())
    }

    /// The tables whose limit can make a quantity wrong, hide a fault, or stop work.
    #[must_use]
    pub fn tables(&self) -> [TableUse; 19] {
        let (data, queue) = (&self.data, &self.data.queue);
        let twice = "A repetition of a forgotten one counts twice.";
        let unseen = "Nobody hears of a forgotten one.";
        let [requests, topics] = data.responses.tables(twice);
        let [messages, messages_max] = [queue.messages, limits::QUEUE_MESSAGES_MAX]
            .map(|count| usize::try_from(count).unwrap_or(0));
        [
            TableUse::summarising("orders", &data.orders, limits::ORDERS_MAX),
            TableUse::summarising(
                "movement_ids",
                &data.recorded_movements,
                limits::MOVEMENT_IDS_MAX,
            ),
            TableUse::summarising("channel_movements", &data.stock_moves, limits::MOVED_MAX),
            TableUse {
                name: "summaries",
                when_full: WhenFull::Forgets,
                effect: "A forgotten order or movement is booked again when it is repeated.",
                entries: data.summaries.entries.len(),
                entries_max: limits::SUMMARIES_MAX,
                forgotten: data.summaries.forgotten,
            },
            TableUse::of("delivery_keys", &data.seen, limits::DELIVERY_KEYS_MAX, twice),
            TableUse::of("dedup_ids", &queue.dedup, limits::DEDUP_IDS_MAX, twice),
            TableUse::of("dead_letters", &data.dead, limits::DEAD_LETTERS_MAX, unseen),
            TableUse::of("drifts", &data.drifts.by_listing, limits::DRIFTS_MAX, unseen),
            TableUse::of("receipts", &data.changes.receipts, limits::RECEIPTS_MAX, twice),
            requests,
            topics,
            TableUse::refusing("reservations", self.holds.len(), limits::RESERVATIONS_MAX),
            TableUse::refusing("quota_skus", data.escrow.skus().len(), limits::ESCROW_SKUS_MAX),
            TableUse::refusing("unpaid_orders", data.held.len(), limits::UNPAID_ORDERS_MAX),
            TableUse::refusing(
                "catalogue_listings",
                data.catalogues.entries.len(),
                limits::CATALOGUE_ENTRIES_MAX,
            ),
            TableUse::refusing("topics", queue.topics.len(), limits::TOPICS_MAX),
            TableUse::refusing("messages", messages, messages_max),
            TableUse::refusing("channels", data.channels.len(), limits::CHANNELS_MAX),
            TableUse::refusing("feeds", data.changes.feeds().len(), limits::FEEDS_MAX),
        ]
    }
}
