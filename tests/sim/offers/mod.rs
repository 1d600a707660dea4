//! `stockraft-sim --offers`: the quantities that shops show while customers buy, judged by the oracle.
//!
//! Three nodes push to six marketplaces, one for each kind of behaviour. The marketplaces sell what they show and keep
//! their own orders. Two of them sell from two places, and one lists each SKU twice. An ERP among them sells nothing and
//! shows the stock on hand. The judges know the orders and the received stock, and nothing of the product.
//!
//! | file | holds |
//! | --- | --- |
//! | `kinds` | the kinds of marketplaces, and their offers |
//! | `storefront` | the marketplaces, and the events that the judges get |
//! | `order` | their orders as a hub learns of them |
//! | `judges` | the judge of the units on sale, and the one of the stock on hand |
//! | `api` | their APIs as the nodes reach them |
//! | `audits` | the nodes' audits as the judges learn of them |
//! | `telling` | webhooks on their way |
//! | `troubles` | what goes wrong in a run |
//! | `edits` | a merchant who answers questions, and works in the shops' admins |
//! | `warehouses` | several warehouses, and goods that are on their way |
//! | `plain` | the yardstick: a simple hub that sets the newest target at each event |
//! | `table` | the printed table |

mod api;
mod audits;
mod edits;
mod judges;
mod kinds;
mod order;
mod plain;
mod storefront;
mod table;
mod telling;
mod troubles;
mod warehouses;

use std::fmt::Write as _;
use std::time::Duration;

use cluster::codec;
use marketplace::season::{Happening, SKUS, Season, sku_name};
use oracle::{Conditions, Judge, JudgedItem, SharingPolicy, StockEvent, Verdict};
use state::Command;
use state::ledger::MovementKind as Moved;
use tokio::time::{Instant, sleep, sleep_until};

use super::faults::Kinds;
use super::world::{NODES, Sim, World};
use super::{LOCATION, in_virtual_time, node};
use crate::actors::clients;
use config::Config;
use judges::Judges;
use kinds::{COUNTER, KINDS, WAREHOUSE, judged_channels, offers, spec_of};
use plain::PlainHub;
use runtime::task;
use storefront::Purchase;
use troubles::{Trouble, Troubles};
use warehouses::Layout;

pub(super) use api::StorefrontApi;
pub(super) use storefront::Storefronts;
pub(super) use table::{OfferOptions, run};

/// Time from the first stock to the first customer.
const WARM_UP: Duration = Duration::from_secs(120);
/// The largest difference of marketplaces' and of nodes' clocks, if anything fails.
const SHOP_SKEW_MS: u64 = 8_000;
const NODE_SKEW_MS: u64 = 2_000;
/// Units of each SKU that are received after the last customer, and how long until every offer must show them.
const LAST_RECEIPT: i64 = 25;
const RECEIPT_SHOWN_S: u64 = 310;
/// The time within which polls and readings find every difference.
const ALL_FOUND_S: u64 = 660;
/// The time until every offer must show the units that an answer has released.
const ANSWER_SHOWN_S: u64 = 60;
/// The number of the first of these receipts, above those of all events.
const LAST_RECEIPTS: usize = usize::MAX / 2;
/// The time for a periodic rebalance: a sale's window for its lowerings, and one for the raises that wait for them.
const REBALANCE_SHOWN: Duration = Duration::from_secs(10);
/// One in so many units of received stock goes to the counter.
const AT_COUNTER: i64 = 8;
/// Below this part of its target a share is low.
const LOW_SHARE_PPM: u64 = 250_000;
/// How many of a hundred cancelled orders are put back on sale, at marketplaces that do not always do that.
const RESTOCKED: u64 = 70;
/// Scarce stock is one in so many units of the usual stock.
const SCARCE: i64 = 5;

/// The input of a run. The same scene gives the same run.
#[derive(Clone, Copy, Debug)]
struct Scene {
    seed: u64,
    /// Sales a second, over all marketplaces.
    sales: u32,
    /// Duration of the sales.
    seconds: u32,
    policy: SharingPolicy,
    troubles: Troubles,
    layout: Layout,
    /// The seconds between two scheduled audits.
    audit_every: u32,
    /// True if the baseline hub replaces the nodes.
    is_plain: bool,
}

impl Scene {
    const fn conditions(&self) -> Conditions {
        Conditions { policy: self.policy, has_faults: !self.troubles.is_calm() }
    }

    /// The opening stock, and the actions of customers, suppliers and people.
    fn season(&self) -> Season {
        let (pace, weights) = ((self.sales.into(), self.seconds), KINDS.map(|kind| kind.weight));
        let mut season = Season::new(self.seed, pace, &weights, self.troubles.has(Trouble::Faults));
        if self.troubles.has(Trouble::Scarce) {
            let received = season.events.iter_mut().filter_map(|(_, event)| match event {
                Happening::Receipt { units, .. } => Some(units),
                _ => None,
            });
            for units in season.opening.iter_mut().chain(received) {
                *units = (*units / SCARCE).max(2);
            }
        }
        self.layout.delay_stock(&mut season, self.seconds);
        season
    }

    /// The seconds after the last customer at which all offers are judged.
    const fn looks(&self) -> &'static [u64] {
        if self.troubles.is_calm() { &[30, 60] } else { &[60, ALL_FOUND_S] }
    }
}

/// The result of a run.
struct Finding {
    verdict: Verdict,
    processor_time: Duration,
    /// The events in words, if somebody wants to read them.
    story: Vec<String>,
}

fn policy(is_split: bool) -> SharingPolicy {
    if is_split {
        SharingPolicy::Split { low_share_ppm: LOW_SHARE_PPM }
    } else {
        SharingPolicy::Shared
    }
}

/// The nodes' config.
fn config(scene: Scene) -> Result<Config, String> {
    let Scene { policy, layout, audit_every, .. } = scene;
    let mut text = String::from(
        "node = { id = 1, region = \"sim\", data_dir = \"sim\" }\n\
         allocation = { reconcile_every = \"10m\" }\n",
    );
    let mode = if policy.is_split() { table::SPLIT } else { table::SHARED };
    // Writing to a `String` cannot fail.
    let weights: Vec<String> =
        KINDS.iter().map(|kind| format!("{} = {}", kind.name, kind.weight)).collect();
    let weights = weights.join(", ");
    let _ = write!(text, "[[policy]]\nsku = \"*\"\nmode = \"{mode}\"\nweights = {{ {weights} }}\n");
    text += if layout.preorders { "preorders = \"incoming\"\n" } else { "" };
    for (n, kind) in KINDS.iter().enumerate() {
        let (name, home) = (kind.name, n % NODES + 1);
        let _ = write!(
            text,
            "[[channel]]\nname = \"{name}\"\nkind = \"{name}\"\nlocation = \"{LOCATION}\"\n\
             home = {home}\npush = true\npoll = {{ every = \"1m\", audit = \"{audit_every}s\" }}\n\
             rate = {{ per_second = 100, burst = 100 }}\n\
             api = {{ base_url = \"https://{name}.invalid\", refresh_token = \"unused\", \
             location_id = \"{WAREHOUSE}\" }}\n"
        );
        let edited = edits::EDITED.iter().find(|(shop, _)| *shop == kind.shop);
        if let Some((_, mode)) = edited.filter(|_| scene.troubles.has(Trouble::Edits)) {
            let _ = writeln!(text, "edits = \"{mode}\"");
        }
        if layout.sells_from(kind) != [LOCATION] {
            let _ = writeln!(text, "sells_from = {:?}", layout.sells_from(kind));
        }
    }
    toml::from_str(&text).map_err(|error| error.to_string())
}

fn simulate(scene: Scene, is_telling: bool) -> Result<Finding, String> {
    let config = config(scene)?;
    let run = async move || whole(scene, config, is_telling).await;
    let (found, processor_time) = in_virtual_time(run)?;
    let (verdict, story) = found?;
    Ok(Finding { verdict, processor_time, story })
}

async fn whole(
    scene: Scene,
    config: Config,
    is_telling: bool,
) -> Result<(Verdict, Vec<String>), String> {
    let Scene { policy, troubles, layout, .. } = scene;
    let sim = Sim::new(scene.seed, Kinds::named(&["none".into()]), config, Vec::new());
    let season = scene.season();
    let opening = (0..SKUS).zip(&season.opening);
    let opening: Vec<_> = opening.flat_map(|(sku, units)| by_place(sku, *units)).collect();
    let judges = Judges::new(policy, (&opening, layout));
    sim.with(|world| {
        let mut fronts = Storefronts::new(world.now, judges, &opening, troubles);
        fronts.layout = layout;
        fronts.plain = scene.is_plain.then(|| PlainHub::new(policy.is_split()));
        if is_telling {
            (fronts.story, world.story) = (Some(Vec::new()), Some(Vec::new()));
        }
        world.storefronts = Some(fronts);
        if troubles.has(Trouble::Faults) {
            set_clocks(world);
        }
    });
    if scene.is_plain {
        open_plainly(&sim, opening);
    } else {
        open(&sim, opening, layout).await;
    }
    layout.announce(&sim, &season);
    sleep(WARM_UP).await;
    let began = Instant::now();
    let lasts = Duration::from_secs(scene.seconds.into());
    sim.with(|world| world.fronts().is_stocked = true);
    judged(&sim, Judge::begin);
    troubles::start(&sim, troubles, lasts);
    play(&sim, season, layout).await;
    let end = began + lasts;
    sleep_until(end).await;
    judged(&sim, Judge::end);
    sim.with(|world| world.fronts().is_selling = false);
    look(&sim, end + troubles::aftermath(troubles), scene.looks()).await;
    if troubles.has(Trouble::Faults) || troubles.has(Trouble::Writer) {
        edits::await_questions(&sim).await;
        sim.with(edits::answer_at_last);
        // The wait differs between seeds, so it does not count as time at rest. The figures could not be added up otherwise.
        let since = Instant::now() - Duration::from_secs(ALL_FOUND_S);
        look(&sim, since, &[ALL_FOUND_S + ANSWER_SHOWN_S]).await;
    }
    if troubles.is_calm() {
        // Nobody buys after these receipts, so shares are judged to the unit.
        for sku in 0..SKUS {
            receive(&sim, LAST_RECEIPTS + sku, (sku, LAST_RECEIPT), false);
        }
        look(&sim, Instant::now(), &[RECEIPT_SHOWN_S]).await;
    }
    audits::request(&sim).await?;
    let (broken, story) = sim.with(|world| (world.broken.take(), story(world)));
    broken.map_or(Ok(()), |broken| Err(format!("{}: {}", broken.invariant, broken.how)))?;
    let verdict = sim.with(|world| {
        let (now, fronts) = (world.now, world.fronts());
        let findings = std::mem::take(&mut fronts.findings);
        let (questions, needless) = (fronts.questions, std::mem::take(&mut fronts.needless));
        Verdict { findings, questions, needless, ..fronts.judges.verdict(now - fronts.began) }
    });
    Ok((verdict, story))
}

/// Lets the events of a season happen, from now on.
async fn play(sim: &Sim, season: Season, layout: Layout) {
    let began = Instant::now();
    for (n, (at, event)) in season.events.into_iter().enumerate() {
        sleep_until(began + Duration::from_millis(at)).await;
        act(sim, n, &event, layout);
    }
}

/// The committed commands and the events at the marketplaces, by time.
fn story(world: &mut World) -> Vec<String> {
    let of_shops = world.fronts().story.take().unwrap_or_default().into_iter();
    let of_shops = of_shops.map(|(at, what)| {
        let at = Duration::from_millis(at).as_secs_f64();
        format!("{at:>10.3}  {what}")
    });
    let mut lines: Vec<String> = world.story.take().into_iter().flatten().chain(of_shops).collect();
    // Lines begin with their time, right-aligned.
    lines.sort_by(|a, b| a.get(..10).cmp(&b.get(..10)));
    lines
}

/// Judges all offers at each of these times after `since`. Offers are not at rest while a rebalance moves their shares.
async fn look(sim: &Sim, since: Instant, seconds: &[u64]) {
    let rebalanced = || sim.with(|world| world.log.head.state.data().rebalanced);
    for after in seconds {
        let due = since + Duration::from_secs(*after);
        sleep_until(due - REBALANCE_SHOWN).await;
        let before = rebalanced();
        sleep_until(due).await;
        if rebalanced() != before {
            sleep(REBALANCE_SHOWN).await;
        }
        judged(sim, |judge, now| judge.rest(now, after * 1_000));
    }
}

fn judged(sim: &Sim, act: impl Fn(&mut Judge, u64)) {
    sim.with(|world| {
        let (now, fronts) = (world.now, world.fronts());
        let at = now - fronts.began;
        fronts.judges.each(|judge| act(judge, at));
    });
}

/// Sets the clocks to different times.
fn set_clocks(world: &mut World) {
    let mut skew = |most: u64| {
        let ahead = i64::try_from(world.dice.below(2 * most)).unwrap_or(0);
        ahead - i64::try_from(most).unwrap_or(0)
    };
    let (shops, nodes) = (KINDS.map(|_| skew(SHOP_SKEW_MS)), [skew(NODE_SKEW_MS); NODES]);
    for (shop, ahead) in shops.into_iter().enumerate() {
        world.fronts().shop(shop).clock_ahead = ahead;
    }
    for (n, ahead) in nodes.into_iter().enumerate() {
        world.node(n).clock_ahead = ahead;
    }
}

/// Divides received units of a SKU between the warehouse and the counter.
fn by_place(sku: usize, units: i64) -> [(JudgedItem, i64); 2] {
    let at_counter = (units / AT_COUNTER).max(1);
    let at = |location| JudgedItem::new(&sku_name(sku), location);
    [(at(LOCATION), units - at_counter), (at(COUNTER), at_counter)]
}

fn open_plainly(sim: &Sim, opening: Vec<(JudgedItem, i64)>) {
    plain::start(sim);
    sim.with(|world| {
        for (item, units) in opening {
            receive_plainly(world, &item, units);
        }
    });
}

fn receive_plainly(world: &mut World, item: &JudgedItem, units: i64) -> bool {
    let Some(plain) = &mut world.fronts().plain else { return false };
    plain.received(item, units);
    true
}

/// Starts the cluster, and gives it stock to sell.
async fn open(sim: &Sim, opening: Vec<(JudgedItem, i64)>, layout: Layout) {
    for n in 0..NODES {
        node::start(sim, n);
    }
    while !sim.with(|world| world.log.head.state.data().seeded) {
        sleep(Duration::from_millis(100)).await;
    }
    sim.with(|world| {
        for kind in KINDS.iter().filter(|kind| kind.has_counter) {
            let places = [(COUNTER.into(), Some(COUNTER.into()))].into();
            let command = Command::PutPlaces { channel: kind.name.into(), places, sums: [].into() };
            let at_ms = world.now;
            world.commit(at_ms, codec::encode(&command));
        }
        let mut listed = Vec::new();
        for (item, units) in opening {
            for (location, units) in layout.opening(&item, units) {
                let (command, at_ms) = (clients::opening(&item.sku, location, units), world.now);
                world.commit(at_ms, command);
            }
            listed.extend(KINDS.iter().flat_map(|kind| {
                let specs = offers(kind, &item).into_iter().map(|offer| spec_of(&offer));
                let row = |spec| (item.sku.clone(), kind.name.to_string(), spec);
                specs.map(row).collect::<Vec<_>>()
            }));
        }
        let at_ms = world.now;
        world.commit(at_ms, codec::encode(&Command::List(listed)));
    });
}

fn act(sim: &Sim, n: usize, event: &Happening, layout: Layout) {
    match *event {
        Happening::Wants { shop, sku, units, cancelled_after_ms } => {
            sim.with(|world| {
                let (now, webhook) = (world.now, telling::fate(world, shop));
                let is_paid = troubles::pays_at_once(world, shop);
                let offer = world.fronts().chosen_offer(shop, &sku_name(sku));
                let purchase = Purchase { shop, offer, units, is_paid };
                let Some(order) = world.fronts().sell(now, &purchase, webhook) else { return };
                telling::tell(sim, world, shop, Some(order.clone()), webhook);
                if !is_paid {
                    task::spawn(troubles::end_hold(sim.clone(), shop, order.id));
                } else if let Some(after) = cancelled_after_ms {
                    task::spawn(cancel(sim.clone(), shop, order.id, Duration::from_millis(after)));
                } else {
                    troubles::copy_perhaps(sim, world, shop, order);
                }
            });
        }
        Happening::Receipt { sku, units } => receive(sim, n, (sku, units), layout.preorders),
        // This edit would be a mistake, which a shop that accepts edits cannot know.
        Happening::Edit { .. } if sim.with(|world| world.fronts().troubles.has(Trouble::Edits)) => {
        }
        Happening::Edit { shop, sku, by } => sim.with(|world| {
            let now = world.now;
            world.fronts().edit(now, shop, &sku_name(sku), by);
        }),
        Happening::Outage { shop, for_ms } => {
            let names = sim.with(|world| {
                let until = world.now + for_ms;
                let storefront = world.fronts().shop(shop);
                storefront.down_until = until;
                judged_channels(storefront.kind)
            });
            judged(sim, |judge, now| names.iter().for_each(|name| judge.down(now, name)));
            let sim = sim.clone();
            task::spawn(async move {
                sleep(Duration::from_millis(for_ms)).await;
                judged(&sim, |judge, now| names.iter().for_each(|name| judge.up(now, name)));
            });
        }
    }
}

/// Units of a SKU arrive.
fn receive(sim: &Sim, n: usize, (sku, units): (usize, i64), was_announced: bool) {
    let layout = sim.with(|world| world.fronts().layout);
    for (item, units) in by_place(sku, units) {
        if layout.divides(&item) {
            layout.receive(sim, n, sku, units, was_announced);
            continue;
        }
        let is_plain = sim.with(|world| {
            let now = world.now;
            world.fronts().judge(now, &item, &StockEvent::Received { units });
            receive_plainly(world, &item, units)
        });
        if !is_plain {
            let JudgedItem { sku, location } = &item;
            let id = format!("receipt {n} {location}");
            let asked = clients::movement(&id, Moved::Receipt, (sku, location), units);
            let sim = sim.clone();
            task::spawn(async move { clients::ask(&sim, &id, asked).await });
        }
    }
}

/// A customer cancels an order some time after it was placed.
async fn cancel(sim: Sim, shop: usize, order: u64, after: Duration) {
    sleep(after).await;
    sim.with(|world| {
        if !world.fronts().is_selling {
            return;
        }
        let restocks = world.fronts().shop(shop).kind.restocks;
        let is_restocked = world.dice.below(100) < RESTOCKED || restocks;
        let hides_sale = is_restocked && world.fronts().troubles.has(Trouble::Restock);
        let webhook = if hides_sale { troubles::RESTOCK_TOLD } else { telling::fate(world, shop) };
        let now = world.now;
        let cancelled = world.fronts().cancel(now, shop, order, is_restocked, webhook);
        if hides_sale && let Some(order) = cancelled.clone() {
            task::spawn(troubles::sell_again(sim.clone(), shop, order));
        }
        telling::tell(&sim, world, shop, cancelled, webhook);
    });
}

/// Judges the baseline in a calm run of two minutes. As a unit test, this would generate the code of a whole run a second time.
pub fn judge_baseline(is_split: bool) -> Result<(Verdict, Conditions), String> {
    let scene = Scene {
        seed: 1,
        sales: 8,
        seconds: 120,
        policy: policy(is_split),
        troubles: Troubles::default(),
        layout: Layout::default(),
        audit_every: 0,
        is_plain: true,
    };
    Ok((simulate(scene, false)?.verdict, scene.conditions()))
}
