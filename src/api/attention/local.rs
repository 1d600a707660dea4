//! The conditions that only this node sees.
//!
//! A *standing* one, such as an expired certificate, is listed at once. An *intermittent* one, such as a failed call, is
//! listed once it has lasted: see `faults`.

use std::time::Duration;

use cluster::durable::free_bytes;
use connectors::kind::Role;
use connectors::settings::without_secrets;
use state::Data;
use state::limits::{DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS};
use state::listing::sku_of;

use super::items::{hash, named, product};
use super::servers::{LAG_MAX, server};
use context::AdminApi;
use context::readiness::{Obstacle, ObstacleCause, obstacles};
use node::handover::signals::Handover;
use node::metrics::damage::{DamageReport, StoreKind};
use node::metrics::notes::{ChannelWork, ListingNote, Note, NoteKind, StuckCause};
use runtime::clock::{now_ms, rfc3339};
use schema::conditions::{Code, Condition, Severity};

/// The time of a sync and the free disk that give a warning. `deploy/monitoring/alerts.yml` has the same.
const SYNC_SLOW_MS: u128 = 250;
const DISK_LOW_BYTES: u64 = 1 << 30;
/// Webhooks that may wait for their commit.
const BACKLOG_MAX: i64 = 100;
/// Listings of one channel that are named. The others are counted.
const LISTINGS_MAX: usize = 20;

fn this_server(admin: &AdminApi) -> String {
    server(admin.config.node.id, &admin.config.node.region)
}

fn about_node(admin: &AdminApi, condition: Condition, aspect: &str, reason: &str) -> Condition {
    let key = format!("{}/{aspect}", admin.config.node.id);
    condition.keyed(key).reason(without_secrets(reason).to_string())
}

/// The standing conditions of this node. It locks the replica.
pub(super) fn standing_of_node(admin: &AdminApi) -> Vec<Condition> {
    let (server, fitness, mut all) = (&this_server(admin), &admin.metrics.fitness, Vec::new());
    let mut add = |condition, aspect: &str, reason: &str| {
        all.push(about_node(admin, condition, aspect, reason));
    };
    for Obstacle { cause, reason } in obstacles(admin, true) {
        match cause {
            ObstacleCause::Inbox => {
                add(Condition::inbox_refuses(server), "it-refuses-webhooks", &reason);
            }
            ObstacleCause::Behind => {
                add(Condition::node_overloaded(server), "log-entries-wait", &reason);
            }
            ObstacleCause::Disk => add(Condition::disk_hangs(server), "disk-hangs", &reason),
            ObstacleCause::Stopping => add(Condition::node_stopping(server), "stopping", ""),
            // `servers::alarm` and the loop below report these causes.
            ObstacleCause::Cluster | ObstacleCause::Certificate => {}
        }
    }
    for error in admin.tls.errors() {
        let condition = if error.is_refused {
            Condition::certificate_refused(server, error.fix)
        } else {
            Condition::certificate_warning(server, error.fix)
        };
        add(
            condition,
            error.purpose.map_or("certificate-files", node::tls::Purpose::name),
            &error.text,
        );
    }
    if let Some(condition) = of_clock(admin, server) {
        add(condition, "clock", "");
    }
    if let Some(reason) = fitness.reload_failure() {
        add(Condition::config_refused(server), "its-config-file", &reason);
    }
    for note in admin.config.notes() {
        add(Condition::config_warning(server), &format!("setting-{:x}", hash(&[&note])), &note);
    }
    if let Some((condition, aspect, reason)) = of_space(admin, server) {
        add(condition, aspect, &reason);
    }
    let average = fitness.average_sync().as_millis();
    if average > SYNC_SLOW_MS {
        add(
            Condition::disk_slow(server),
            "disk-slow",
            &format!("its disk needs {average} ms for a sync"),
        );
    }
    if let Some(reason) = admin.metrics.backup.last_error()
        && admin.config.backup.is_some()
    {
        let failed = Condition::backup_failed(server).keyed(admin.config.node.id);
        all.push(failed.reason(without_secrets(&reason).to_string()));
    }
    all.extend(admin.config.stored.errors.iter().map(|(name, reason)| {
        Condition::setting_unusable(server, name)
            .keyed(format!("{}/{name}", admin.config.node.id))
            .reason(reason.clone())
    }));
    all.extend(damage(admin, server));
    all.extend(stranded(admin, server));
    all
}

/// The condition, aspect and reason of a disk that is nearly full, or soon will be.
fn of_space(admin: &AdminApi, server: &str) -> Option<(Condition, &'static str, String)> {
    let free = free_bytes(&admin.config.node.data_dir);
    if free < DISK_LOW_BYTES {
        let reason = format!("its disk has {} MiB left", free >> 20);
        return Some((Condition::disk_low(server), "disk-low", reason));
    }
    let cache = super::cache(admin);
    let filling = cache.filling_disks.lock();
    let (dir, days) = filling.iter().min_by_key(|(_, days)| **days)?;
    let reason = format!("days until the disk of {} is full: {days}", dir.display());
    Some((Condition::disk_filling(server), "disk-filling", reason))
}

/// The condition of a removed node whose inbox is not empty.
fn stranded(admin: &AdminApi, server: &str) -> Option<Condition> {
    let backlog = admin.metrics.backlog.get();
    (backlog > 0 && admin.raft.status().removed).then(|| {
        about_node(
            admin,
            Condition::inbox_stranded(server),
            "stranded",
            &format!("webhooks that wait: {backlog}"),
        )
    })
}

/// The condition of a clock that has jumped, or that is behind cluster time.
fn of_clock(admin: &AdminApi, server: &str) -> Option<Condition> {
    if let Some(jump) = admin.clock_watch.doubted() {
        let direction = if jump.machine_ms > jump.retained_ms { "ahead" } else { "back" };
        let size = rounded(jump.machine_ms.abs_diff(jump.retained_ms));
        return Some(Condition::clock_jumped(server, format!("{size} {direction}")));
    }
    let cluster_ms = admin.read().state().data().now;
    let ahead_ms = cluster_ms.saturating_sub(runtime::clock::read().ok()?);
    (ahead_ms > state::limits::CLOCKS_APART_MS)
        .then(|| Condition::cluster_time_ahead(server, rounded(ahead_ms)))
}

/// A duration in the largest unit of which it has several.
fn rounded(ms: u64) -> String {
    let mut units = [(DAY_MS, "days"), (HOUR_MS, "hours"), (MINUTE_MS, "minutes")].into_iter();
    let (unit_ms, name) =
        units.find(|(unit_ms, _)| ms > unit_ms * 7 / 4).unwrap_or((SECOND_MS, "seconds"));
    format!("{} {name}", (ms + unit_ms / 2) / unit_ms)
}

/// The conditions of this node's files. It locks the replica.
fn damage(admin: &AdminApi, server: &str) -> Vec<Condition> {
    let DamageReport { mut stores, inbox_loss, polled } =
        admin.metrics.fitness.damage.lock().clone();
    // The scrubber adds the extent of the loss, which takes a while.
    if let Some(reason) = admin.read().history().damage() {
        stores.entry(StoreKind::History).or_insert(reason);
    }
    let of_store = |(store, reason): (StoreKind, String)| {
        let (condition, aspect) = match store {
            StoreKind::History => (Condition::history_damaged(server), "history"),
            StoreKind::Inbox => (Condition::inbox_damaged(server), "inbox"),
            StoreKind::Log => (Condition::raft_damaged(server), "log"),
            StoreKind::Snapshot => (Condition::raft_damaged(server), "snapshot"),
        };
        about_node(admin, condition, aspect, &reason)
    };
    let lost = inbox_loss.filter(|loss| loss.is_recent(now_ms())).map(|loss| {
        let mut unpolled: Vec<_> = admin.read().state().data().channels.keys().cloned().collect();
        unpolled.retain(|name| !polled.contains(name));
        let is_urgent =
            loss.waiting > 0 && !unpolled.is_empty() && now_ms().abs_diff(loss.to) < DAY_MS;
        let make = if is_urgent { Condition::webhooks_lost } else { Condition::inbox_salvaged };
        let condition = make(server, rfc3339(loss.from), rfc3339(loss.to), unpolled.join(", "));
        let reason = format!("webhooks that were last known to wait: {}", loss.waiting);
        about_node(admin, condition, "inbox-loss", &reason)
    });
    stores.into_iter().map(of_store).chain(lost).collect()
}

/// The intermittent conditions of this node.
pub(super) fn intermittent_of_node(admin: &AdminApi) -> Vec<Condition> {
    let (backlog, behind) = (admin.metrics.backlog.get(), admin.raft.status().behind());
    let all = [
        (
            backlog > BACKLOG_MAX,
            "webhooks-wait-to",
            format!("webhooks wait to be recorded: {backlog}"),
        ),
        (behind > LAG_MAX, "log-entries-wait", format!("log entries wait to be applied: {behind}")),
    ];
    let overloaded = || Condition::node_overloaded(this_server(admin));
    let present = all.iter().filter(|(is_present, ..)| *is_present);
    present.map(|(_, aspect, reason)| about_node(admin, overloaded(), aspect, reason)).collect()
}

/// The standing conditions of a channel, and its progress.
pub(super) fn standing_of_channel(admin: &AdminApi, data: &Data, name: &str) -> Vec<Condition> {
    let mut all: Vec<_> = notes(admin, name).filter(is_standing).collect();
    if admin.metrics.fitness.wrongly_signed().iter().any(|channel| channel == name) {
        all.push(Condition::webhooks_rejected(name));
    }
    let (connection, key) =
        (data.connections.by_channel.get(name), |aspect| format!("{name}/{aspect}"));
    if connection.is_some_and(|connection| !admin.vault.keys.fits(&connection.settings.credentials))
    {
        all.push(
            Condition::credentials_locked(name, this_server(admin)).keyed(key("this-node-lacks")),
        );
    }
    let Some(config) = admin.config.channel(name) else { return all };
    if connection.is_some() && !config.is_connected {
        all.push(
            Condition::connection_overridden(name, this_server(admin))
                .keyed(key("this-node's-config")),
        );
    }
    if let Some(ends) = node::poll::upkeep::announced_end(config, now_ms()) {
        let time = rfc3339(ends);
        let day = time.split('T').next().unwrap_or_default();
        all.push(if ends <= now_ms() {
            Condition::credentials_expired(name, day).keyed(key("a-credential-ended"))
        } else {
            Condition::credentials_expire(name, day).keyed(key("a-credential-ends"))
        });
    }
    if let Some((version, at)) = node::poll::upkeep::announced_retirement(config, now_ms()) {
        let time = rfc3339(at);
        let day = time.split('T').next().unwrap_or_default();
        all.push(Condition::api_version_retires(name, version, day).keyed(key("api-retires")));
    }
    if let Some(other) = admin.metrics.meter(name).other_version() {
        let condition = Condition::api_version_differs(name, other.requested, other.served);
        all.push(condition.keyed(key("api-differs")));
    }
    let watch = if config.has_polls_only() { None } else { data.connections.watches.get(name) };
    if let Some(reason) = watch.and_then(|watch| watch.subscriptions.as_ref()?.trouble.clone()) {
        all.push(
            Condition::subscriptions_missing(name).keyed(key("its-webhooks-cannot")).reason(reason),
        );
    }
    let definition = data.channels.get(name).map(|channel| &channel.definition);
    let is_unused = definition.is_some_and(|definition| !definition.fetches && !definition.pushes);
    if is_unused && config.kind.role == Role::Adapter && config.api.is_some() {
        all.push(Condition::adapter_unused(name));
    }
    all
}

/// The intermittent conditions of a channel and of its listings.
pub(super) fn intermittent_of_channel(admin: &AdminApi, data: &Data, name: &str) -> Vec<Condition> {
    let deadline = super::pushes::deadline(admin, data, name);
    let listings = admin.metrics.notes.of_listings(name).into_iter();
    let mut all: Vec<_> = listings
        .filter_map(|(known_as, note)| of_listing(data, name, &known_as, note, deadline))
        .collect();
    all.sort_by_key(Condition::rank);
    let more = all.len().saturating_sub(LISTINGS_MAX);
    all.truncate(LISTINGS_MAX);
    all.extend((more > 0).then(|| Condition::more_pushes_deferred(name, more)));
    all.extend(notes(admin, name).filter(|condition| !is_standing(condition)));
    let id = admin.config.node.id;
    if Handover::of(data, &admin.raft.status(), name).lacks_route(id) {
        all.push(Condition::no_route(name, this_server(admin)).keyed(format!("{name}/route-{id}")));
    }
    all
}

/// The condition of a listing, unless its note is out of date.
fn of_listing(
    data: &Data,
    name: &str,
    known_as: &str,
    note: ListingNote,
    deadline: Duration,
) -> Option<Condition> {
    let (listing, sku) = (data.listing(name, known_as)?, sku_of(known_as));
    let product = product(data, sku);
    let condition = match note {
        ListingNote::Deferred(_)
            if listing.push.stale().is_none() && listing.push.in_flight().is_none() =>
        {
            return None;
        }
        ListingNote::Deferred(reason) => {
            let sells = !data.channels.get(name)?.definition.shows_on_hand();
            let lowers = data
                .allocation(name, known_as)
                .is_some_and(|to| Some(to.desired) < listing.range.shown());
            let make = if sells && lowers {
                Condition::lowering_deferred
            } else {
                Condition::push_deferred
            };
            make(name, product).reason(reason)
        }
        ListingNote::NotShown { revision, shown, age } => {
            let quantity =
                listing.push.in_flight().filter(|push| push.revision == revision)?.quantity;
            // A marketplace may return the old quantity for this long.
            if age < deadline {
                return None;
            } else if quantity < shown {
                Condition::lowering_ignored(name, product, quantity, shown)
            } else {
                Condition::push_unconfirmed(name, product, quantity, shown)
            }
        }
    };
    Some(condition.keyed(format!("{name}/{known_as}")).sku(sku))
}

/// Returns true for a note that the next call does not take back.
fn is_standing(condition: &Condition) -> bool {
    is_info(condition)
        || matches!(
            condition.code,
            Code::WebhooksForeign | Code::WebhooksDisabled | Code::CataloguePartial
        )
}

pub(super) fn is_info(condition: &Condition) -> bool {
    condition.code.spec().severity == Severity::Info
}

fn notes(admin: &AdminApi, name: &str) -> impl Iterator<Item = Condition> {
    admin.metrics.current_notes(name).into_iter().map(move |(work, note)| {
        let aspect = match work {
            ChannelWork::Polls | ChannelWork::Pushes | ChannelWork::Queue => "",
            ChannelWork::Sender => "/webhooks-come-from",
            ChannelWork::Pages => "/pages",
            ChannelWork::Catalogue => "/catalogue",
            ChannelWork::Products => "/products",
            ChannelWork::Mirrors => "/mirrors",
            ChannelWork::Webhooks => "/webhooks",
            ChannelWork::Arrival => "/webhooks-arrive",
            ChannelWork::Failover => "/webhooks-moved",
            ChannelWork::Deliveries => "/deliveries",
            ChannelWork::Kits => "/kits",
            ChannelWork::Stock => "/stock",
            ChannelWork::Tills => "/tills",
            ChannelWork::Locations => "/locations",
        };
        of_note(name, note).keyed(format!("{name}{aspect}"))
    })
}

fn of_note(name: &str, Note { kind, text }: Note) -> Condition {
    let condition = match kind {
        NoteKind::ForeignSite => return Condition::webhooks_foreign(name, named(&text)),
        NoteKind::WebhooksDisabled => return Condition::webhooks_disabled(name, text),
        NoteKind::WebhooksMoved => return Condition::webhooks_moved(name, text),
        NoteKind::WebhooksStuck(cause) => {
            return match cause {
                StuckCause::NoAddress => Condition::webhooks_stranded(name, text),
                StuckCause::MadeByHand => Condition::webhooks_pinned(name, text),
                StuckCause::SwitchedOff => Condition::webhook_failover_off(name, text),
                StuckCause::MoveFailed => Condition::webhook_move_failed(name, text),
            };
        }
        NoteKind::WebhooksSilent { is_node_lost: false } => Condition::webhooks_silent(name),
        NoteKind::WebhooksSilent { .. } => Condition::webhooks_silent_after_loss(name),
        NoteKind::Locations => return Condition::erp_locations(name, text),
        NoteKind::PollsFailing(advice) => Condition::polls_failing(name, advice),
        NoteKind::PollsLimited => Condition::polls_limited(name),
        NoteKind::PushesFailing => Condition::pushes_failing(name, ""),
        NoteKind::PushesLimited => Condition::pushes_limited(name, ""),
        NoteKind::SomePushesFailing => Condition::some_pushes_failing(name, ""),
        NoteKind::QueueFailing => Condition::queue_failing(name),
        NoteKind::EndlessPages => Condition::poll_pages(name),
        NoteKind::CatalogueReading(listings) => Condition::catalogue_reading(name, listings),
        NoteKind::CatalogueUnsupported => Condition::catalogue_unsupported(name),
        NoteKind::CatalogueFailing(advice) => Condition::catalogue_failing(name, advice),
        NoteKind::CatalogueDenied(advice) => {
            Condition::catalogue_failing(name, advice).with("denied", true)
        }
        NoteKind::ProductPollsFailing(advice) => Condition::product_polls_failing(name, advice),
        NoteKind::MirrorsFailing(advice) => Condition::managed_stock_failing(name, advice),
        NoteKind::CataloguePartial => Condition::catalogue_partial(name),
        NoteKind::CatalogueRowsUnreadable(rows) => Condition::catalogue_rows_unreadable(name, rows),
        NoteKind::DeliveriesLate => Condition::deliveries_late(name),
        NoteKind::DeliveriesWhilePushed => Condition::deliveries_while_pushed(name),
        NoteKind::DeliveriesInShadow => Condition::deliveries_in_shadow(name),
        NoteKind::StockVanished(products) => Condition::erp_stock_vanished(name, products),
        NoteKind::KitsUnreadable => Condition::kits_unreadable(name),
        NoteKind::KitsDiffer(kits) => Condition::kits_differ(name, kits),
        NoteKind::TillsUnreadable => Condition::tills_unreadable(name),
    };
    condition.reason(text)
}
