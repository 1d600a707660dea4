//! Cases that random tests found, each as short as possible.

use state::limits::MINUTE_MS;
use state::order::Removal;

use super::{Fate, Op, World};

#[test]
fn what_was_put_back_before_a_lowering_is_not_put_back_twice() {
    // A sale arrives while a lowering is in flight, and its cancellation arrives after the lowering was confirmed. If
    // the unit counted as put back since then, the channel would show one too few for good.
    let ops = [
        Op::Push { at: 1, fate: Fate::Answered },
        Op::Push { at: 2, fate: Fate::Answered },
        Op::Sell { at: 0, quantity: 1 },
        Op::Lower(1),
        Op::Feed { at: 0 },
        Op::Sell { at: 0, quantity: 1 },
        Op::TakeBack { at: 0, sale: 0, removal: Removal::Cancelled },
        Op::FeedLands { at: 0 },
        Op::Hear { at: 0, which: 2 },
        Op::List { at: 1, listed: false },
    ];
    World::new(10, [1, 0, 0], [2, 1, 1], [false; 3]).run_to_rest(ops).unwrap();
}

#[test]
fn what_is_sold_again_before_the_first_reading_counts() {
    // A listing is removed and listed again. A unit that was put back on sale there meanwhile is gone again before the
    // reading.
    let ops = [
        Op::List { at: 2, listed: false },
        Op::Sell { at: 2, quantity: 1 },
        Op::Hear { at: 2, which: 0 },
        Op::Push { at: 2, fate: Fate::Answered },
        Op::List { at: 2, listed: true },
        Op::TakeBack { at: 2, sale: 0, removal: Removal::Cancelled },
        Op::Wait(14 * MINUTE_MS),
        Op::Sell { at: 2, quantity: 1 },
        Op::Push { at: 2, fate: Fate::Answered },
    ];
    World::new(1, [0, 0, 1], [1; 3], [false; 3]).run_to_rest(ops).unwrap();
}

#[test]
fn a_cancellation_does_not_shorten_what_a_feed_may_do() {
    // A feed may still be applied after a cancellation has arrived. Its quantity counts until the feed has ended.
    let ops = [
        Op::Sell { at: 2, quantity: 3 },
        Op::Feed { at: 2 },
        Op::FeedLands { at: 2 },
        Op::Claim { at: 2 },
        Op::TakeBack { at: 2, sale: 0, removal: Removal::Cancelled },
        Op::Hear { at: 2, which: 0 },
        Op::Hear { at: 2, which: 0 },
        Op::Push { at: 2, fate: Fate::Answered },
    ];
    World::new(8, [0, 0, 3], [1; 3], [false, false, true]).run_to_rest(ops).unwrap();
}

#[test]
fn what_was_sold_late_and_put_back_before_a_reading_is_not_put_back_twice() {
    // A unit is sold and put back before a reading, which finds nothing. Then the cancellation arrives before its
    // order. If it counted as a unit put back since then, the channel would show one too few for good.
    let ops = [
        Op::Push { at: 1, fate: Fate::Answered },
        Op::Sell { at: 2, quantity: 1 },
        Op::Push { at: 0, fate: Fate::Answered },
        Op::Receive(2),
        Op::Lower(2),
        Op::Wait(14 * MINUTE_MS),
        Op::Receive(2),
        Op::Weigh([0, 1, 2]),
        Op::TakeBack { at: 2, sale: 0, removal: Removal::Cancelled },
        Op::Push { at: 2, fate: Fate::Answered },
        Op::Hear { at: 2, which: 0 },
        Op::Lower(1),
        Op::Sell { at: 0, quantity: 2 },
    ];
    World::new(4, [1, 4, 1], [1; 3], [false; 3]).run_to_rest(ops).unwrap();
}

#[test]
fn units_in_doubt_free_the_others_once_all_orders_are_in() {
    // A lost lowering looks like a sale. When a poll shows that it was none, the other channels may have its units.
    let ops = [
        Op::Push { at: 2, fate: Fate::Lost },
        Op::Sell { at: 2, quantity: 1 },
        Op::Polled { at: 2 },
        Op::List { at: 0, listed: false },
        Op::Sell { at: 1, quantity: 1 },
        Op::Hear { at: 1, which: 0 },
        Op::Receive(1),
        Op::Wait(3 * MINUTE_MS),
        Op::Polled { at: 2 },
    ];
    World::new(3, [0, 1, 2], [1; 3], [false; 3]).run_to_rest(ops).unwrap();
}

/// Runs the operations, and returns the quantities that the channels show.
fn shown_after(mut world: World, ops: Vec<Op>) -> [i64; 3] {
    for op in ops {
        world.run(op).unwrap();
    }
    [0, 1, 2].map(|at| world.shows(at))
}

#[test]
fn a_raise_leaves_room_for_a_push_that_may_still_land() {
    // A new owner gives the push up, and the share moves on. The push is applied after that.
    let ops = vec![
        Op::Push { at: 0, fate: Fate::Late },
        Op::Claim { at: 0 },
        Op::Weigh([0, 1, 0]),
        Op::Push { at: 1, fate: Fate::Answered },
        Op::Land { at: 0 },
    ];
    assert_eq!(shown_after(World::new(3, [0; 3], [1; 3], [true; 3]), ops), [1, 2, 0]);
}

#[test]
fn a_raise_leaves_room_for_a_kit() {
    // The kit on sale takes both units.
    let ops = vec![Op::Push { at: 1, fate: Fate::Answered }];
    assert_eq!(shown_after(World::new(2, [1, 0, 0], [2, 1, 1], [false; 3]), ops), [1, 0, 0]);
}

#[test]
fn a_raise_leaves_room_for_a_sale_whose_order_is_late() {
    // One unit is sold, and the third channel is not lowered yet.
    let ops = vec![
        Op::Sell { at: 0, quantity: 1 },
        Op::Read { at: 0 },
        Op::Weigh([0, 1, 0]),
        Op::Push { at: 1, fate: Fate::Answered },
    ];
    assert_eq!(shown_after(World::new(3, [1; 3], [1; 3], [false; 3]), ops), [0, 1, 1]);
}

#[test]
fn a_late_feed_that_was_read_is_not_repeated_over_its_sales() {
    let ops = vec![
        Op::Feed { at: 0 },
        Op::Claim { at: 0 },
        Op::Wait(MINUTE_MS),
        Op::Land { at: 0 },
        Op::Read { at: 0 },
        Op::Sell { at: 0, quantity: 2 },
        Op::Push { at: 0, fate: Fate::Answered },
    ];
    assert_eq!(shown_after(World::new(4, [0, 0, 2], [1; 3], [false; 3]), ops), [0, 0, 2]);
}

#[test]
fn a_late_feed_that_sold_out_unread_is_not_repeated() {
    let ops = vec![
        Op::Feed { at: 0 },
        Op::Claim { at: 0 },
        Op::Wait(MINUTE_MS),
        Op::Land { at: 0 },
        Op::Sell { at: 0, quantity: 2 },
        Op::Push { at: 0, fate: Fate::Answered },
    ];
    assert_eq!(shown_after(World::new(4, [0, 0, 2], [1; 3], [false; 3]), ops), [0, 0, 2]);
}

#[test]
fn a_lost_feed_that_never_lands_is_repeated_after_its_time() {
    let push = Op::Push { at: 0, fate: Fate::Answered };
    for (minutes, shown) in [(29, 0), (31, 2)] {
        let ops =
            vec![Op::Feed { at: 0 }, Op::Claim { at: 0 }, Op::Wait(minutes * MINUTE_MS), push];
        assert_eq!(shown_after(World::new(4, [0, 0, 2], [1; 3], [false; 3]), ops)[0], shown);
    }
}

#[test]
fn an_overtaken_feed_that_sold_out_is_not_repeated_at_its_end() {
    let push = Op::Push { at: 0, fate: Fate::Answered };
    let ops = vec![
        Op::Feed { at: 0 },
        Op::Lower(5),
        Op::Sell { at: 1, quantity: 1 },
        Op::Hear { at: 1, which: 0 },
        push,
        Op::Receive(6),
        Op::Wait(MINUTE_MS),
        Op::FeedLands { at: 0 },
        Op::Sell { at: 0, quantity: 2 },
        Op::FeedEnds { at: 0 },
        push,
    ];
    assert_eq!(shown_after(World::new(6, [0, 2, 2], [1; 3], [false; 3]), ops)[0], 0);
}

#[test]
fn the_end_of_a_second_feed_says_nothing_about_the_first() {
    let push = Op::Push { at: 0, fate: Fate::Answered };
    let ops = vec![
        Op::Feed { at: 0 },
        Op::Claim { at: 0 },
        Op::Wait(MINUTE_MS),
        Op::Weigh([1, 4, 4]),
        Op::Feed { at: 0 },
        Op::Lower(8),
        Op::Sell { at: 1, quantity: 1 },
        Op::Hear { at: 1, which: 0 },
        push,
        Op::FeedEnds { at: 0 },
        Op::Receive(9),
        Op::Weigh([1, 1, 1]),
        Op::Wait(MINUTE_MS),
        Op::Land { at: 0 },
        Op::Sell { at: 0, quantity: 1 },
        push,
    ];
    assert_eq!(shown_after(World::new(9, [2, 3, 3], [1; 3], [false; 3]), ops)[0], 2);
}
