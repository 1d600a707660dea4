//! The verdict of the demo: the data of the shops are compared with those of the nodes.
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::alarms::FalseAlarms;
use super::books::{self, Differences};
use super::nodes::Nodes;
use super::offers::{KindOfOffers, Offers};
use super::shops::DemoShops;
use super::visitor::Influence;
use driver::Node;
use runtime::terminal::print_line;

/// How long it tries to compare all replicas at the same index.
const COMPARE_TIMEOUT: Duration = Duration::from_secs(30);

/// The data of the verdict.
#[derive(Default)]
pub(super) struct Findings {
    orders: u64,
    sold: i64,
    sent: u64,
    acknowledged: u64,
    given_up: u64,
    dropped: u64,
    duplicates_sent: u64,
    books: Differences,
    pushed: Vec<String>,
    listings: u64,
    /// Units on sale as a percentage of those that should have been.
    fill: Option<String>,
    kinds: Vec<KindOfOffers>,
    wrong: Vec<String>,
    misbelieved: Vec<String>,
    replicas_differ: Vec<String>,
    alarms: FalseAlarms,
    failed_events: Vec<String>,
    influence: Influence,
    oversold: u64,
    worst_ms: u64,
}

/// A percentage with its sign, or a dash if none was measured.
fn in_percent(figure: Option<&String>) -> String {
    figure.map_or_else(|| "-".into(), |figure| format!("{figure} %"))
}

/// Compares the shops with the nodes.
pub(super) async fn find(
    nodes: &Nodes,
    shops: &DemoShops,
    offers: &mut Offers,
    mut alarms: FalseAlarms,
    failed_events: Vec<String>,
    influence: Influence,
) -> Result<Findings, String> {
    let node = nodes.steady();
    let wrong = offers.wrong_at_rest(shops);
    let beliefs = compare_beliefs(node, shops).await?;
    // The movements of a SKU that the visitor renamed or deleted may be unreadable.
    let books = books::compare(node, shops)
        .await
        .unwrap_or_else(|error| Differences { lost: vec![error], ..Differences::default() });
    alarms.look(nodes, shops).await?;
    let mut findings = Findings {
        alarms,
        orders: shops.orders(),
        sold: shops.warehouse.bins().values().map(|bin| bin.sold).sum(),
        oversold: shops.warehouse.oversold_units(),
        fill: offers.fill(),
        kinds: offers.by_kind(&wrong),
        books,
        failed_events,
        influence,
        listings: beliefs.listings,
        misbelieved: beliefs.differences.into_iter().map(|(_, text)| text).collect(),
        ..Findings::default()
    };
    for offer in &wrong {
        let reason = nodes.why_not_raised(&offer.channel, &offer.item.sku).await;
        findings
            .wrong
            .push(reason.map_or_else(|| offer.to_string(), |reason| format!("{offer}: {reason}")));
    }
    for tally in shops.tallies() {
        findings.pushed.push(format!("{} {}", tally.name, tally.pushed));
        findings.sent += tally.sent;
        findings.acknowledged += tally.acknowledged;
        findings.given_up += tally.given_up;
        findings.duplicates_sent += tally.duplicates;
        findings.dropped += tally.dropped;
    }
    let shown = shops.shown();
    check_replicas(nodes, &shown, &mut findings).await;
    Ok(findings)
}

/// The quantities that each channel shows.
type Shown = [(String, BTreeMap<String, i64>)];

/// The comparison of the quantities in the API with those that the channels show.
#[derive(Default)]
pub(super) struct Beliefs {
    listings: u64,
    /// The SKU and the description of each difference.
    pub(super) differences: Vec<(String, String)>,
}

/// Compares the quantities in the API with those that the channels show.
pub(super) async fn compare_beliefs(node: &Node, shops: &DemoShops) -> Result<Beliefs, String> {
    let (channels, mut beliefs) = (shops.shown(), Beliefs::default());
    let page = node.call("GET", "/v1/stock?limit=1000", None).await?;
    for stock in page["items"].as_array().into_iter().flatten() {
        let sku = stock["sku"].as_str().unwrap_or_default();
        for (name, shown) in &channels {
            let listing = &stock["channels"][name.as_str()];
            let believed = listing["shown"].as_i64();
            let shown = shown.get(sku).copied();
            beliefs.listings += u64::from(shown.is_some());
            if shown != believed {
                let finding = format!("{name} shows {shown:?} of {sku}, believed is {believed:?}");
                beliefs.differences.push((sku.to_owned(), finding));
            }
        }
    }
    Ok(beliefs)
}

/// Checks that all replicas have the same digest at the same index. The worst window is that of any node.
async fn check_replicas(nodes: &Nodes, channels: &Shown, findings: &mut Findings) {
    for n in 0..nodes.count() {
        for (name, _) in channels {
            let path = format!("/v1/channels/{name}");
            let channel = nodes.node(n).call("GET", &path, None).await.unwrap_or_default();
            let worst = channel["window"]["max_ms"].as_u64().unwrap_or(0);
            findings.worst_ms = findings.worst_ms.max(worst);
        }
    }
    let until = tokio::time::Instant::now() + COMPARE_TIMEOUT;
    loop {
        let (mut digests, mut indices, mut by_region) =
            (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for n in 0..nodes.count() {
            let status = nodes.status(n).await.unwrap_or_default();
            let digest = format!("{} at {}", status["digest"], status["index"]);
            by_region.push(format!("{}: {digest}", nodes.region(n)));
            digests.insert(digest);
            indices.insert(status["index"].as_u64());
        }
        // Some entries are committed even at rest, perhaps between the requests to two nodes.
        let is_one_index = indices.len() == 1 && !indices.contains(&None);
        if is_one_index && digests.len() == 1 {
            return;
        }
        if is_one_index || tokio::time::Instant::now() >= until {
            findings.replicas_differ = by_region;
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

impl Findings {
    /// Prints the result, in short or with all counters.
    pub(super) fn print(&self, has_details: bool, killed: Option<&str>) {
        print_line("\nverdict");
        if has_details {
            self.print_counts();
        }
        let (faults, excused) = self.faults();
        if self.judge().is_ok() && excused.is_empty() {
            self.print_promises(killed);
        } else if self.judge().is_ok() {
            self.print_each_check();
        }
        for fault in faults.iter().take(20) {
            print_line(&format!("  ! {fault}"));
        }
        if let Some(example) = excused.first() {
            print_line(&format!(
                "  Your changes can cause such differences, but so could a bug. Not judged: {}, such as \"{example}\"",
                excused.len()
            ));
        }
    }

    /// The last line of a verdict without a broken promise.
    pub(super) fn conclusion(&self) -> &'static str {
        let (_, excused) = self.faults();
        if excused.is_empty() {
            "  every promise was kept"
        } else {
            "  every other promise was kept"
        }
    }

    /// Prints each check as passed or as not judged. All differences must be excused.
    fn print_each_check(&self) {
        let quantities = self.wrong.len() + self.misbelieved.len();
        let others = self.failed_events.len() + self.alarms.0.len();
        let checks = [
            (
                self.books.are_none(),
                format!("{} orders, each counted once", self.orders),
                format!("{} of {} order lines differ", self.books.count(), self.books.lines),
            ),
            (
                self.oversold == 0,
                format!("{} units sold, none oversold", self.sold),
                format!("{} of {} units were oversold", self.oversold, self.sold),
            ),
            (
                quantities == 0,
                format!("{} listings, each with the right quantity", self.listings),
                format!("{quantities} differences in the quantities of {} listings", self.listings),
            ),
            (
                others == 0,
                "no unexpected alert or error".to_owned(),
                format!("{others} unexpected alerts or errors"),
            ),
        ];
        for (has_passed, promise, difference) in checks {
            let text = if has_passed { promise } else { format!("not judged: {difference}") };
            print_line(&format!("  {text}"));
        }
        print_line("  every region holds the same stock, to the unit");
    }

    fn print_promises(&self, killed: Option<&str>) {
        let killed =
            killed.map(|region| format!(", though {region} was killed")).unwrap_or_default();
        let fill = self.fill.as_ref();
        let fill = fill.map(|fill| format!("; {fill} % of the stock was on sale on average"));
        print_line(&format!(
            "  \
             {} orders, each counted once. {} of their webhooks came twice, {} never came and were found\n  \
             {} units sold, none oversold\n  \
             {} listings, each with the right quantity{}\n  \
             every region holds the same stock, to the unit{killed}",
            self.orders,
            self.duplicates_sent,
            self.dropped,
            self.sold,
            self.listings,
            fill.unwrap_or_default(),
        ));
    }

    fn print_counts(&self) {
        print_line(&format!(
            "  deliveries sent          {} (and {} again, as duplicates)\n  \
             acknowledged             {}\n  given up by the sender   {}\n  \
             never sent               {}\n  \
             order lines checked      {}\n  lost                     {}\n  \
             doubled                  {}\n  quantities told          {}\n  \
             listings checked         {}\n  showing a wrong quantity {}\n  \
             believed wrongly         {}\n  false alarms             {}\n  \
             on sale of what should be {}\n  \
             oversold units           {}\n  worst consistency window {} ms\n  \
             replicas                 {}",
            self.sent,
            self.duplicates_sent,
            self.acknowledged,
            self.given_up,
            self.dropped,
            self.books.lines,
            self.books.lost.len(),
            self.books.doubled.len(),
            self.pushed.join(", "),
            self.listings,
            self.wrong.len(),
            self.misbelieved.len(),
            self.alarms.0.len(),
            in_percent(self.fill.as_ref()),
            self.oversold,
            self.worst_ms,
            if self.replicas_differ.is_empty() { "equal" } else { "DIFFER" },
        ));
        for KindOfOffers { kind, fill, wrong } in &self.kinds {
            print_line(&format!(
                "  {kind:<12} {:>8} of its part shown, {wrong} listings wrong at rest",
                in_percent(fill.as_ref())
            ));
        }
    }

    /// The differences that break a promise, and those that the visitor's changes can cause.
    fn faults(&self) -> (Vec<String>, Vec<String>) {
        let orders = [self.books.lost.as_slice(), self.books.doubled.as_slice()].concat();
        let mut quantities = self.failed_events.clone();
        // Customers buy only from shares, and the signed T-shirt's last unit is sold through checkouts.
        if self.oversold > 0 {
            quantities.push(format!("{} units were oversold", self.oversold));
        }
        quantities
            .extend(self.wrong.iter().chain(&self.misbelieved).chain(&self.alarms.0).cloned());
        let (mut faults, mut excused) = (self.replicas_differ.clone(), Vec::new());
        for (differences, excuse) in
            [(orders, Influence::Orders), (quantities, Influence::Quantities)]
        {
            let list = if self.influence >= excuse { &mut excused } else { &mut faults };
            list.extend(differences);
        }
        (faults, excused)
    }

    /// Returns an error if a promise was broken.
    pub(super) fn judge(&self) -> Result<(), String> {
        if self.sent > 0 && self.acknowledged == 0 {
            return Err("no delivery was acknowledged, so nothing was shown".into());
        }
        let (faults, _) = self.faults();
        if !faults.is_empty() {
            return Err("a promise was broken".into());
        }
        Ok(())
    }
}
