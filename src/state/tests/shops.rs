//! Promise: the removal of a shop ends, and the habits of `WooCommerce` leave nothing wrong behind.

use state::limits::WALKED_SKUS_MAX;
use state::links::names::SpacedSku;

use crate::scripts::{continued, played};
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

// A shop that no longer responds may still sell.
#[test]
fn the_removal_of_a_shop_has_no_time_limit() {
    let slow = "channel woo main; stocked C 5 woo; stocked D 5 woo; remove woo; wait 1000m; sync woo C 5; wait 1000m";
    assert!(has_woo(&format!("{slow}; wait 500m")));
}

// The listings that the first step of the removal had not reached could still be set to 0.
#[test]
fn a_large_shop_keeps_its_quantities() {
    let many = format!("channel woo main; each {} map S# woo", WALKED_SKUS_MAX * 2);
    let mut node = story(&format!("{many}; claim woo 1; remove woo abandon"));
    let epoch = node.epoch("woo");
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

// Release 0.3 took the entities for a part of the SKU. The shop's sales would come off another SKU than before.
#[test]
fn a_sku_that_was_stored_with_entities_keeps_its_sales() {
    let [old, new] =
        ["deliver shop a\nproduct P v1 1=S&amp;P", "deliver shop b\nproduct P v2 1=S&P"];
    for (before, after, sku, doubts) in [
        (&[][..], &[][..], "S&amp;P", 0),
        (&[old], &[new], "S&amp;P", 0),
        (&[old], &[new, "rename S&amp;P S&P"], "S&P", 0),
        (&[old, "receipt S&P 5"], &[new], "S&amp;P", 1),
    ] {
        let steps = [&["channel shop main", "receipt S&amp;P 5"], before].concat();
        let mut node = played(steps.into_iter().map(String::from));
        node.edit_data(|data| {
            if data.stock.get("S&P").is_none() {
                let spaced = SpacedSku { sku: "S&amp;P".into(), has_twin: false };
                data.names.spaced.insert("S&P".into(), spaced);
            }
        });
        let steps = [after, &["deliver shop c\norder 1 v3 L=S&P?1*2"]].concat();
        let state = continued(node, steps.into_iter().map(String::from)).state;
        assert_eq!(state.data().level(sku, "main").unwrap().committed, 2, "{before:?} {after:?}");
        assert_eq!(state.catalogue_counts("shop").unlinked, doubts, "{before:?} {after:?}");
    }
}
