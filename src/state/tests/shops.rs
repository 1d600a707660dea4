//! Promise: the removal of a shop ends, and the habits of `WooCommerce` leave nothing wrong behind.

use state::limits::WALKED_SKUS_MAX;

use crate::scripts::played;
use crate::shipments::story;

fn has_woo(text: &str) -> bool {
    story(text).state.data().channels.contains_key("woo")
}

// A product without a count stayed on sale, and the removal waited for it for ever.
#[test]
fn a_removal_lowers_an_uncounted_listing() {
    let removed = "channel woo main; claim woo 1; map NEW woo; sync woo NEW 10; remove woo";
    assert!(!has_woo(&format!("{removed}; sync woo NEW 10")));
    let kept = story(&format!("{removed}; intend woo NEW; channel woo main; confirm woo NEW"));
    assert_eq!(kept.state.data().allocation("woo", "NEW").unwrap().desired, 10);
}

// A shop that no longer responds may still sell. Logs of release 0.4 must replay with its time limit.
#[test]
fn only_release_0_4_ends_a_removal_a_day_after_its_last_progress() {
    let slow = "channel woo main; stocked C 5 woo; stocked D 5 woo; remove woo; wait 1000m; sync woo C 5; wait 1000m";
    assert!(has_woo(&format!("{slow}; wait 500m")));
    for (wait, stays) in [("1m", true), ("500m", false)] {
        let script = format!("rules 0.4; {slow}; wait {wait}");
        let node = played(script.split("; ").map(String::from));
        assert_eq!(node.state.data().channels.contains_key("woo"), stays);
    }
}

// The listings that the first step of the removal had not reached could still be set to 0.
#[test]
fn a_large_shop_keeps_its_quantities() {
    let many = format!("channel woo main; each {} map S# woo", WALKED_SKUS_MAX * 2);
    let mut node = story(&format!("{many}; claim woo 1; remove woo abandon"));
    let epoch = node.state.data().channels["woo"].owner.unwrap().epoch;
    let intent = crate::common::intend("woo", epoch, node.state.due().of("woo").next().unwrap().1);
    assert_eq!(node.apply(intent).0, state::Reply::Intended(Vec::new()));
}

// A push of 0 during a checkout left -1 in the shop, which reads as 0. A real backorder must stay.
#[test]
fn a_sale_below_zero_is_overwritten_unless_units_are_owed() {
    for (units, is_set) in [(1, true), (6, false)] {
        let node = story(&format!(
            "channel woo main kind=woocommerce; stocked C 5 woo; close woo; sync woo C 5; \
             woo: order 1 v61s L=C*{units}; intend woo C; observe woo C 0"
        ));
        assert_eq!(node.state.data().listing("woo", "C").unwrap().is_due(), is_set);
    }
}

// After the upgrade, the shop's sales would come off another SKU than before.
#[test]
fn a_sku_that_was_stored_with_entities_keeps_its_sales() {
    let [old, new] =
        ["deliver shop a\nproduct P v1 1=S&amp;P", "deliver shop b\nproduct P v2 1=S&P"];
    for (steps, sku, doubts) in [
        (&["upgrade"][..], "S&amp;P", 0),
        (&[old, "upgrade", new], "S&amp;P", 0),
        (&[old, "upgrade", new, "rename S&amp;P S&P"], "S&P", 0),
        (&[old, "receipt S&P 5", "upgrade", new], "S&amp;P", 1),
    ] {
        let before = ["rules 0.3", "channel shop main", "receipt S&amp;P 5"];
        let all = [&before, steps, &["deliver shop c\norder 1 v3 L=S&P?1*2"]].concat();
        let state = played(all.into_iter().map(String::from)).state;
        assert_eq!(state.data().level(sku, "main").unwrap().committed, 2, "{steps:?}");
        assert_eq!(state.catalogue_counts("shop").unlinked, doubts, "{steps:?}");
    }
}
