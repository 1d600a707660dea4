//! Results of commands, in words.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use state::command::reply::{PushStep, RequestOutcome, RequestRejection};
use state::listing::{Listing, ListingId};
use state::notices::{Notice, NoticeEvent};
use state::stock::reservation::ReservedLine;
use state::{Data, Effects, MovementOutcome, Reply};

/// A reply and its effects, in words.
pub fn told(reply: &Reply, effects: &Effects) -> String {
    let mut told = String::new();
    match reply {
        Reply::Done if effects.confirmed.is_empty() => told += "done\n",
        Reply::Done => {}
        Reply::Applied if effects.duplicates > 0 => told += "seen before\n",
        Reply::Applied if effects.applied == 0 && effects.bodies.is_empty() => {
            told += "already applied\n";
        }
        Reply::Applied => told += "applied\n",
        Reply::Gap { expected } => writeln!(told, "a gap: propose again from {expected}").unwrap(),
        Reply::Answered { answer, .. } => told += &answered(answer),
        Reply::Checkpoint { .. } => told += "every node reports\n",
        Reply::KeyReused => told += "the idempotency key was used with another request\n",
        Reply::Claimed { epoch } => writeln!(told, "claimed, epoch {epoch}").unwrap(),
        Reply::Fenced => told += "fenced: another owner has taken over\n",
        Reply::Intended(intended) if intended.is_empty() => told += "nothing to push\n",
        Reply::Intended(intended) => {
            for next in intended {
                match next.step {
                    PushStep::Push { quantity, from, .. } => {
                        writeln!(told, "push {}: from {from} to {quantity}", next.sku).unwrap();
                    }
                    PushStep::Observe => writeln!(told, "read {} first", next.sku).unwrap(),
                }
            }
        }
        Reply::Rejected(reason) => writeln!(told, "rejected: {reason}").unwrap(),
        Reply::Superseded { version } => writeln!(told, "changed meanwhile, at {version}").unwrap(),
        Reply::Queue(responses) => writeln!(told, "{responses:?}").unwrap(),
        Reply::Checkout(verdict) => writeln!(told, "{verdict:?}").unwrap(),
        Reply::Begun { change } => writeln!(told, "change {change} is begun").unwrap(),
    }
    for m in &effects.movements {
        let kind = m.kind.name();
        writeln!(
            told,
            "{kind} {} {} @{}: {} on hand, {} available",
            m.sku, m.quantity, m.location, m.on_hand, m.available
        )
        .unwrap();
    }
    for confirmed in &effects.confirmed {
        writeln!(told, "confirmed: {} shows {}", confirmed.channel, confirmed.sku).unwrap();
    }
    told
}

/// The answer to a request, in words.
fn answered(response: &RequestOutcome) -> String {
    let mut told = String::new();
    match response {
        RequestOutcome::Movements(outcomes) => {
            for outcome in outcomes {
                match outcome {
                    MovementOutcome::Rejected(reason) => {
                        writeln!(told, "rejected: {reason}").unwrap();
                    }
                    outcome => writeln!(told, "{}", format!("{outcome:?}").to_lowercase()).unwrap(),
                }
            }
        }
        RequestOutcome::Reservation(id, reservation) => {
            let lines = reservation.lines.iter().map(|line| {
                let ReservedLine { sku, location, held, confirmed, .. } = line;
                format!(" {sku} {held} held and {confirmed} sold @{location}")
            });
            let lines: Vec<String> = lines.collect();
            writeln!(told, "{id} {}:{}", reservation.status.name(), lines.join(",")).unwrap();
        }
        RequestOutcome::Refused(RequestRejection::Insufficient(lacking)) => {
            for lack in lacking {
                let place = lack.location.as_deref().unwrap_or("nowhere");
                let (sku, wanted, left) = (&lack.sku, lack.requested, lack.available);
                writeln!(told, "insufficient: {sku} {wanted} wanted, {left} left @{place}")
                    .unwrap();
            }
        }
        RequestOutcome::Refused(refused) => writeln!(told, "refused: {refused:?}").unwrap(),
        RequestOutcome::Queue(response) => writeln!(told, "{response:?}").unwrap(),
        RequestOutcome::Granted(granted) => writeln!(told, "{granted:?}").unwrap(),
        RequestOutcome::Changed(Ok(())) => told += "done\n",
        RequestOutcome::Changed(Err(reason)) => writeln!(told, "rejected: {reason}").unwrap(),
    }
    told
}

/// A notice, in words.
pub fn noticed(notice: &Notice) -> String {
    let sku = &notice.sku;
    match &notice.event {
        NoticeEvent::Shortfall { location, units } => {
            format!("notice: {units} {sku} short @{location}\n")
        }
        NoticeEvent::Covered { location } => format!("notice: {sku} no longer short @{location}\n"),
        NoticeEvent::Low { available, low_at } => {
            format!("notice: {available} {sku} available, the mark is {low_at}\n")
        }
        NoticeEvent::Drift { channel, units } => {
            format!("notice: {channel} showed {units:+} {sku}, and nothing explains it\n")
        }
        NoticeEvent::LargeChange { change, reason } => {
            format!("notice: change {change}: {reason}\n")
        }
        NoticeEvent::Feed { feed, reason } => format!("notice: feed {feed}: {reason}\n"),
        NoticeEvent::Connection { channel, reason } => format!("{channel}: {reason}"),
        NoticeEvent::Relabelled { listing, other, is_moved, .. } => {
            let outcome = if *is_moved { "moves" } else { "stays" };
            format!("notice: {listing} of {sku} is called {other}, and {outcome}\n")
        }
        NoticeEvent::Recount { location } => format!("notice: count {sku} @{location} again\n"),
        NoticeEvent::Twin(other) => format!("notice: {sku:?} is a twin of {other:?}\n"),
    }
}

/// A SKU with its levels and listings.
pub fn show(data: &Data, sku: &str) -> String {
    let Some(stock) = data.stock.get(sku) else { return format!("no {sku}\n") };
    let mut shown = String::new();
    if data.kits.components(sku).is_some() {
        let places: BTreeSet<_> =
            data.stock.iter().flat_map(|(_, stock)| stock.levels.keys()).collect();
        for location in places {
            writeln!(shown, "{location}: {} available", data.available(sku, &location)).unwrap();
        }
    }
    for (location, level) in stock.levels.iter() {
        let state::ledger::Level { on_hand, committed, reserved, escrowed, .. } = level;
        let available = level.available();
        let reserved = match reserved {
            0 => String::new(),
            units => format!("{units} reserved, "),
        };
        let escrowed = match escrowed {
            0 => String::new(),
            units => format!("{units} in escrow, "),
        };
        write!(
            shown,
            "{location}: {on_hand} on hand, {committed} committed, {reserved}{escrowed}{available} available"
        )
        .unwrap();
        let shares = data.escrow.skus().get(sku);
        let quotas = shares.and_then(|shares| shares.quotas.get(&location));
        for (holder, quota) in quotas.into_iter().flatten() {
            write!(shown, ", {} left to {}.{}", quota.left, holder.node, holder.book).unwrap();
        }
        for (reference, units) in &level.incoming {
            write!(shown, ", {units} coming by {reference}").unwrap();
        }
        shown.push('\n');
    }
    for (key, listing) in stock.listings.iter() {
        let channel = key.channel();
        let allocation = data.allocation(channel, &key.name(&sku.into())).unwrap();
        let units = |units: Option<i64>| units.map_or("?".to_string(), |units| units.to_string());
        write!(
            shown,
            "{}: allocated {} less {}, desired {}, shows {}, exposure {}",
            key.name(&channel.into()),
            allocation.allocated,
            allocation.buffer,
            allocation.desired,
            units(listing.range.shown()),
            units(data.exposure(channel, &listing)),
        )
        .unwrap();
        shown += &uncertain(&listing);
        if let Some((quantity, _)) = listing.push.shadow() {
            write!(shown, ", would be told {quantity}").unwrap();
        }
        if let Some(fault) = &listing.push.error() {
            write!(shown, ", fault: {fault}").unwrap();
        }
        shown.push('\n');
    }
    shown
}

/// The units of a listing that readings or orders have yet to settle.
fn uncertain(listing: &Listing) -> String {
    let mut shown = String::new();
    let found = listing.discrepancy.unexplained().found().iter();
    let too_many: i64 = found.map(|found| found.units.max(0)).sum();
    for (units, what) in [
        (listing.range.open().sold, "open sales"),
        (listing.range.open().restocked, "open restocks"),
        (listing.missing(), "missing"),
        (listing.doubtful(), "in doubt"),
        (too_many, "too many"),
        (listing.discrepancy.unexplained().overwritten(), "overwritten"),
        (listing.held(), "held"),
    ] {
        if units > 0 {
            write!(shown, ", {what} {units}").unwrap();
        }
    }
    if let Some(push) = listing.push.in_flight() {
        write!(shown, ", {} on its way", push.quantity).unwrap();
    }
    if let Some(push) = listing.range.unanswered() {
        write!(shown, ", unanswered {} to {}", push.min, push.max).unwrap();
    }
    if listing.discrepancy.is_uncounted() {
        shown += ", needs an opening count";
    }
    shown
}

/// Drifts that nobody has decided on.
pub fn drifts(data: &Data) -> String {
    let known = data.drifts.by_listing.entries().iter();
    let mut known: Vec<_> = known
        .map(|(ListingId { key, sku }, drift)| {
            (drift.number, key.channel(), key.name(sku), drift.units)
        })
        .collect();
    known.sort_unstable();
    let told = known
        .into_iter()
        .map(|(n, channel, sku, units)| format!("{n}: {channel} showed {units:+} {sku}\n"));
    told.collect()
}

/// The first lines that differ, with some lines before them.
pub fn difference(written: &str, found: &str) -> String {
    let (written, found): (Vec<_>, Vec<_>) = (written.lines().collect(), found.lines().collect());
    let same = written.iter().zip(&found).take_while(|(a, b)| a == b).count();
    let tail = |lines: &[&str]| {
        lines.iter().rev().zip(written.iter().rev()).take_while(|(a, b)| a == b).count()
    };
    let tail = tail(&found).min(found.len() - same).min(written.len() - same);
    let lines = |mark: &str, lines: &[&str]| -> String {
        let marked: Vec<String> = lines.iter().map(|line| format!("{mark} {line}\n")).collect();
        marked.concat()
    };
    lines(" ", &written[same.saturating_sub(8)..same])
        + &lines("-", &written[same..written.len() - tail])
        + &lines("+", &found[same..found.len() - tail])
}
