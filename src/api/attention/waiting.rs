//! Missing units that have waited so long that a person must look.

use std::collections::BTreeMap;

use state::limits::{DAY_MS, MINUTE_MS};
use state::listing::WaitReason;
use state::sync::waiting::WaitingUnits;
use state::{Data, Id, Millis};

use super::findings::Findings;
use super::items::product;
use schema::conditions::Condition;

/// How long units may wait for a poll.
const POLL_PATIENCE_MS: Millis = 20 * MINUTE_MS;
/// A buyer at eBay has 4 calendar days to pay. The fifth leaves time for the automatic cancellation.
const PAYMENT_PATIENCE_MS: Millis = 5 * DAY_MS;
/// Entries of a channel that are examined while the replica is locked.
const EXAMINED_MAX: usize = 1_000;

/// Lists the overdue units of a channel by SKU.
pub(super) fn list(
    found: &mut Findings,
    data: &Data,
    channel: &str,
    waiting: impl Iterator<Item = WaitingUnits>,
) {
    if data.is_on_trial(channel) {
        return;
    }
    let mut overdue = BTreeMap::<(WaitReason, Id), (i64, Millis)>::new();
    for WaitingUnits { listing, units, since, reason } in waiting.take(EXAMINED_MAX) {
        let (group, patience_ms) = match reason {
            WaitReason::OrdersUnread | WaitReason::PollAwaited => {
                (WaitReason::PollAwaited, POLL_PATIENCE_MS)
            }
            WaitReason::PossibleSale | WaitReason::ReportedSale => {
                (WaitReason::ReportedSale, PAYMENT_PATIENCE_MS)
            }
            WaitReason::Transferred => (reason, 0),
        };
        if since + patience_ms <= found.now {
            let (sum, first) = overdue.entry((group, listing.sku)).or_insert((0, since));
            *sum += units;
            *first = since.min(*first);
        }
    }
    for ((group, sku), (units, since)) in overdue {
        let make = match group {
            WaitReason::OrdersUnread | WaitReason::PollAwaited => Condition::units_waiting,
            WaitReason::PossibleSale | WaitReason::ReportedSale => Condition::purchase_unpaid,
            WaitReason::Transferred => Condition::transfer_unrecorded,
        };
        found.add(make(channel, product(data, &sku), units).sku(&sku).since(since));
    }
}

#[cfg(test)]
mod tests {
    use state::channel::connections::{Connection, SealedSettings, Stage};
    use state::channel::{Channel, Definition};
    use state::listing::ListingId;
    use state::listing::WaitReason::{OrdersUnread, PollAwaited, PossibleSale, ReportedSale};

    use super::*;

    /// Each alert with its number of parts, when one listing has waited for each reason.
    fn alerts(reasons: &[WaitReason], waited_ms: Millis, cause: Option<Condition>) -> String {
        let data = Data::default();
        let mut found = Findings::new(20, &data);
        let since = found.now - waited_ms;
        let waiting = reasons.iter().map(|&reason| {
            let listing = ListingId::parse("shop", &format!("{reason:?}"));
            WaitingUnits { listing, units: 1, since, reason }
        });
        list(&mut found, &data, "shop", waiting);
        if let Some(cause) = cause {
            found.add(cause);
        }
        let items = found.into_list().by_fix().groups.into_iter().flat_map(|group| group.items);
        items.map(|item| format!("{} +{}", item.code, item.parts)).collect::<Vec<_>>().join(", ")
    }

    // The former sync app lowers a watched shop all day, and that takes nothing off sale.
    #[test]
    fn a_shop_on_trial_raises_no_alert() {
        let mut data = state::State::current().data().clone();
        let connection = Connection {
            settings: SealedSettings::default(),
            account: String::new(),
            is_polled: false,
            is_secret_given: false,
            version: 1,
            stage: Stage::Done,
            opened: 0,
            opening_change: None,
            backlog: BTreeMap::new(),
            opening_mirrors: Vec::new(),
        };
        data.connections.by_channel.insert("shop".into(), connection);
        for (shadow, expected) in [(true, 0), (false, 1)] {
            let definition = Definition { shadow, ..Definition::new("generic", "main") };
            data.channels.insert("shop".into(), Channel::new(definition, 0));
            let listing = ListingId::parse("shop", "MUG");
            let waiting = WaitingUnits { listing, units: 1, since: 0, reason: OrdersUnread };
            let mut found = Findings::new(20, &data);
            list(&mut found, &data, "shop", std::iter::once(waiting));
            assert_eq!(found.into_list().total, expected);
        }
    }

    // Only a person can end this wait.
    #[test]
    fn a_transfer_is_an_alert_at_once() {
        assert_eq!(alerts(&[WaitReason::Transferred], 0, None), "transfer_unrecorded +0");
    }

    // Buyers pay late every day.
    #[test]
    fn a_purchase_is_no_alert_within_its_payment_period() {
        assert_eq!(alerts(&[PossibleSale, ReportedSale], 4 * DAY_MS, None), "");
        assert_eq!(alerts(&[PossibleSale, ReportedSale], 5 * DAY_MS, None), "purchase_unpaid +1");
    }

    // A second alert would suggest a release, when the fix is to get the orders.
    #[test]
    fn waiting_units_are_one_item_inside_their_cause() {
        let all = [OrdersUnread, PollAwaited, ReportedSale];
        assert_eq!(alerts(&all, 5 * MINUTE_MS, None), "");
        for (cause, expected) in [
            (None, "units_waiting +2"),
            (Some(Condition::polls_failing("shop", "")), "shop_failing +3"),
            (Some(Condition::inbox_refuses("eu")), "inbox_refuses +3"),
            (Some(Condition::polls_failing("other", "")), "shop_failing +0, units_waiting +2"),
        ] {
            assert_eq!(alerts(&all, 7 * DAY_MS, cause), expected);
        }
    }
}
