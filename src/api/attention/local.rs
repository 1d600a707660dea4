//! The conditions that only this node sees.
//!
//! A *standing* one, such as an expired certificate, is listed at once. An *intermittent* one, such as a failed call, is
//! listed once it has lasted: see `faults`.

use cluster::durable::free_bytes;
use connectors::kind::Role;
use connectors::settings::without_secrets;
use state::Data;
use state::listing::sku_of;

use super::items::{hash, named, product};
use super::servers::{LAG_MAX, server};
use crate::AdminApi;
use crate::cluster::health::{self, Obstacle, ObstacleCause};
use base::clock::now_ms;
use model::conditions::{Condition, Severity};
use node::metrics::notes::{ChannelWork, Note, NoteKind};

/// The time of a sync and the free disk that give a warning. `deploy/monitoring/alerts.yml` has the same.
const SYNC_SLOW_MS: u128 = 250;
const DISK_LOW_BYTES: u64 = 1 << 30;
/// Webhooks that may wait for their commit.
const BACKLOG_MAX: i64 = 100;
/// Deferred listings of one channel that are named. The others are counted.
const DEFERRED_MAX: usize = 20;

fn this_server(admin: &AdminApi) -> String {
    server(admin.config.node.id, &admin.config.node.region)
}

fn about_node(admin: &AdminApi, condition: Condition, aspect: &str, why: &str) -> Condition {
    let key = format!("{}/{aspect}", admin.config.node.id);
    condition.keyed(key).reason(without_secrets(why).to_string())
}

/// The standing conditions of this node. It locks the replica.
pub(super) fn standing_of_node(admin: &AdminApi) -> Vec<Condition> {
    let (server, fitness, mut all) = (&this_server(admin), &admin.measures.fitness, Vec::new());
    let mut add =
        |condition, aspect: &str, why: &str| all.push(about_node(admin, condition, aspect, why));
    for Obstacle { cause, why } in health::obstacles(admin, true) {
        match cause {
            ObstacleCause::Inbox => {
                add(Condition::inbox_refuses(server), "it-refuses-webhooks", &why)
            }
            ObstacleCause::Behind => {
                add(Condition::node_overloaded(server), "log-entries-wait", &why)
            }
            ObstacleCause::Disk => add(Condition::disk_hangs(server), "disk-hangs", &why),
            ObstacleCause::Stopping => add(Condition::node_stopping(server), "stopping", ""),
            // The alarm and the loop below have these.
            ObstacleCause::Cluster | ObstacleCause::Certificate => {}
        }
    }
    for fault in admin.tls.faults() {
        let condition = if fault.is_refused {
            Condition::certificate_refused(server, fault.cure)
        } else {
            Condition::certificate_warning(server, fault.cure)
        };
        add(
            condition,
            fault.purpose.map_or("certificate-files", node::tls::Purpose::name),
            &fault.text,
        );
    }
    if let Some(why) = fitness.reload_failure() {
        add(Condition::config_refused(server), "its-config-file", &why);
    }
    for note in admin.config.notes() {
        add(Condition::config_warning(server), &format!("setting-{:x}", hash(&[&note])), &note);
    }
    let free = free_bytes(&admin.config.node.data_dir);
    if free < DISK_LOW_BYTES {
        add(
            Condition::disk_low(server),
            "disk-low",
            &format!("its disk has {} MiB left", free >> 20),
        );
    }
    let usual = fitness.usual_sync().as_millis();
    if usual > SYNC_SLOW_MS {
        add(
            Condition::disk_slow(server),
            "disk-slow",
            &format!("its disk needs {usual} ms for a sync"),
        );
    }
    if let Some(why) = admin.measures.backup.fault().filter(|_| admin.config.backup.is_some()) {
        let failed = Condition::backup_failed(server).keyed(admin.config.node.id);
        all.push(failed.reason(without_secrets(&why).to_string()));
    }
    all
}

/// The intermittent conditions of this node.
pub(super) fn intermittent_of_node(admin: &AdminApi) -> Vec<Condition> {
    let (backlog, behind) = (admin.measures.backlog.get(), admin.raft.status().behind());
    let all = [
        (
            backlog > BACKLOG_MAX,
            "webhooks-wait-to",
            format!("webhooks wait to be booked: {backlog}"),
        ),
        (behind > LAG_MAX, "log-entries-wait", format!("log entries wait to be applied: {behind}")),
    ];
    let overloaded = || Condition::node_overloaded(this_server(admin));
    let present = all.iter().filter(|(is_present, ..)| *is_present);
    present.map(|(_, aspect, why)| about_node(admin, overloaded(), aspect, why)).collect()
}

/// The standing conditions of a channel, and its progress.
pub(super) fn standing_of_channel(admin: &AdminApi, data: &Data, name: &str) -> Vec<Condition> {
    let mut all: Vec<_> = notes(admin, name).filter(is_info).collect();
    if admin.measures.fitness.wrongly_signed().iter().any(|channel| channel == name) {
        all.push(Condition::webhooks_rejected(name));
    }
    let (connection, key) = (data.connections.known.get(name), |aspect| format!("{name}/{aspect}"));
    if connection.is_some_and(|known| !admin.vault.keys.fits(&known.settings.credentials)) {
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
        let time = base::clock::rfc3339(ends);
        let day = time.split('T').next().unwrap_or_default();
        all.push(if ends <= now_ms() {
            Condition::credentials_expired(name, day).keyed(key("a-credential-ended"))
        } else {
            Condition::credentials_expire(name, day).keyed(key("a-credential-ends"))
        });
    }
    let watch = data.connections.watches.get(name).filter(|_| !config.has_polls_only());
    if let Some(why) = watch.and_then(|watch| watch.subscriptions.as_ref()?.trouble.clone()) {
        all.push(
            Condition::subscriptions_missing(name).keyed(key("its-webhooks-cannot")).reason(why),
        );
    }
    let definition = data.channels.get(name).map(|channel| &channel.definition);
    let is_unused = definition.is_some_and(|known| !known.fetches && !known.pushes);
    if is_unused && config.kind.role == Role::Adapter && config.api.is_some() {
        all.push(Condition::adapter_unused(name));
    }
    all
}

/// The intermittent conditions of a channel and of its listings.
pub(super) fn intermittent_of_channel(admin: &AdminApi, data: &Data, name: &str) -> Vec<Condition> {
    let is_shop = data.channels.get(name).is_some_and(|known| !known.definition.shows_on_hand());
    let deferred = admin.measures.notes.deferred(name).into_iter().filter_map(|(known_as, why)| {
        let listing = data.listing(name, &known_as)?;
        let waits = listing.stale.is_some() || listing.in_flight.is_some();
        let (sku, target) = (sku_of(&known_as), data.allocation(name, &known_as));
        let condition = if is_shop && target.is_some_and(|to| Some(to.desired) < listing.shown) {
            Condition::lowering_deferred(name, product(data, sku))
        } else {
            Condition::push_deferred(name, product(data, sku))
        };
        waits.then(|| condition.keyed(format!("{name}/{known_as}")).sku(sku).reason(why))
    });
    let mut all: Vec<_> = deferred.collect();
    all.sort_by_key(Condition::rank);
    let more = all.len().saturating_sub(DEFERRED_MAX);
    all.truncate(DEFERRED_MAX);
    all.extend((more > 0).then(|| Condition::more_pushes_deferred(name, more)));
    all.extend(notes(admin, name).filter(|condition| !is_info(condition)));
    all
}

pub(super) fn is_info(condition: &Condition) -> bool {
    condition.code.spec().severity == Severity::Info
}

fn notes(admin: &AdminApi, name: &str) -> impl Iterator<Item = Condition> {
    admin.measures.current_notes(name).into_iter().map(move |(work, note)| {
        let aspect = match work {
            ChannelWork::Polls | ChannelWork::Pushes | ChannelWork::Queue => "",
            ChannelWork::Sender => "/webhooks-come-from",
            ChannelWork::Pages => "/pages",
            ChannelWork::Catalogue => "/catalogue",
            ChannelWork::Webhooks => "/webhooks",
            ChannelWork::Deliveries => "/deliveries",
            ChannelWork::Kits => "/kits",
            ChannelWork::Locations => "/locations",
        };
        of_note(name, note).keyed(format!("{name}{aspect}"))
    })
}

fn of_note(name: &str, Note { kind, text }: Note) -> Condition {
    let condition = match kind {
        NoteKind::ForeignSite => return Condition::webhooks_foreign(name, named(&text)),
        NoteKind::WebhooksDisabled => return Condition::webhooks_disabled(name, text),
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
        NoteKind::CatalogueRowsUnreadable(rows) => Condition::catalogue_rows_unreadable(name, rows),
        NoteKind::DeliveriesLate => Condition::deliveries_late(name),
        NoteKind::DeliveriesWhilePushed => Condition::deliveries_while_pushed(name),
        NoteKind::DeliveriesInShadow => Condition::deliveries_in_shadow(name),
        NoteKind::KitsUnreadable => Condition::kits_unreadable(name),
        NoteKind::KitsDiffer(kits) => Condition::kits_differ(name, kits),
    };
    condition.reason(text)
}
