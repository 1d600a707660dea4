//! The planted bugs, and the tests that must find them.

/// A mistake that a programmer could make.
pub(crate) struct Bug {
    /// The invariant that it breaks.
    pub(crate) breaks: &'static str,
    pub(crate) file: &'static str,
    /// The right code, an expression or statements. It occurs exactly once in the file.
    pub(crate) right: &'static str,
    /// The code that replaces it while the bug is active.
    pub(crate) wrong: &'static str,
    pub(crate) caught_by: Test,
}

/// The member of the workspace, the test file, and the name of one test in it, or an empty string for all its tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Test(pub(crate) &'static str, pub(crate) &'static str, pub(crate) &'static str);

const ARRIVAL: Test = Test("src/state/tests", "properties", "the_order_of_arrival_does_not_matter");
const SEGMENTS: Test =
    Test("src/state/tests", "properties", "segments_apply_once_each_and_in_order");
const REPLAY: Test = Test("src/state/tests", "properties", "a_log_gives_one_state");
const SENSIBLE: Test =
    Test("src/state/tests", "properties", "sensible_commands_keep_what_must_hold");
const RULES: Test = Test("src/state/tests", "rules", "");
const EXPOSURE: Test = Test("src/state/tests", "exposure", "");
const OVERSELLS: Test = Test("src/state/tests", "oversells", "");
const RESTART: Test = Test("cluster", "nodes", "counter::a_restart_of_all_nodes_forgets_nothing");
const SIGNATURES: Test = Test("channels", "verifying", "signatures::");

pub(crate) static BUGS: &[Bug] = &[
    Bug {
        breaks: "a repeated delivery is applied once",
        file: "src/state/collections/dedup.rs",
        right: "self.get(key)",
        wrong: "self.get(key).filter(|seen| seen.body != *body)",
        caught_by: Test("src/state/tests", "scripts", "script::origins"),
    },
    Bug {
        breaks: "a segment is applied only behind the one before it",
        file: "src/state/command/origin.rs",
        right: "sequence != last + 1",
        wrong: "sequence == 0",
        caught_by: SEGMENTS,
    },
    Bug {
        breaks: "of two images of one time the same one counts everywhere",
        file: "src/state/order/mod.rs",
        right: "(version, image.quantity) > (self.version, self.quantity)",
        wrong: "version >= self.version",
        caught_by: ARRIVAL,
    },
    Bug {
        breaks: "a line that was edited out is not owed",
        file: "src/state/order/mod.rs",
        right: "if self.version < whole { 0 } else { self.quantity }",
        wrong: "self.quantity",
        caught_by: ARRIVAL,
    },
    Bug {
        breaks: "what is on hand is the sum of its movements",
        file: "src/state/ledger.rs",
        right: "level.committed -= quantity;\n                level.on_hand -= quantity;",
        wrong: "level.committed -= quantity;",
        caught_by: SENSIBLE,
    },
    Bug {
        breaks: "a reservation counts against every later request",
        file: "src/state/ledger.rs",
        right: "self.on_hand - self.committed - self.reserved - self.escrowed",
        wrong: "self.on_hand - self.committed - self.escrowed",
        caught_by: Test("src/state/tests", "scripts", "script::reservations"),
    },
    Bug {
        breaks: "a reservation ends by agreed time",
        file: "src/state/stock/reservation.rs",
        right: "*time > work.stamp.now",
        wrong: "*time > work.stamp.now + 600_000",
        caught_by: Test("src/state/tests", "scripts", "script::reservations"),
    },
    Bug {
        breaks: "what a region sold of its quota is sold once, though another sold it too",
        file: "src/state/stock/escrow/events.rs",
        right: "sold.saturating_sub(line.confirmed).min(limits::QUANTITY_MAX)",
        wrong: "(*sold).min(limits::QUANTITY_MAX)",
        caught_by: Test("src/state/tests", "scripts", "script::escrow"),
    },
    Bug {
        breaks: "a restarted node lets go what is held when its time is over",
        file: "src/state/machine/mod.rs",
        right: "state.holds.insert((reservation.expires, id.clone()));",
        wrong: "",
        caught_by: REPLAY,
    },
    Bug {
        breaks: "a snapshot forgets nothing",
        file: "src/state/machine/mod.rs",
        right: "state.data.kits.derive();",
        wrong: "state.data.kits.derive();\n        state.data.reloads.clear();",
        caught_by: REPLAY,
    },
    Bug {
        breaks: "a restarted node knows which deliveries it has seen",
        file: "src/state/machine/mod.rs",
        right: "state.lists = QueueLists::of(&state.data.queue);",
        wrong: "state.data.seen = Default::default();\n        state.lists = QueueLists::of(&state.data.queue);",
        caught_by: REPLAY,
    },
    Bug {
        breaks: "the state reads no clock",
        file: "src/state/machine/mod.rs",
        right: "self.data.now = now;",
        wrong: "extern crate std;\n            let read = std::time::UNIX_EPOCH.elapsed().unwrap();\n            \
                self.data.now = now + u64::from(read.subsec_nanos() % 7);",
        caught_by: REPLAY,
    },
    Bug {
        breaks: "what a region gives back it has no more",
        file: "src/state/stock/escrow/mod.rs",
        right: "quota.left -= units;",
        wrong: "",
        caught_by: Test("src/state/tests", "scripts", "script::escrow"),
    },
    Bug {
        breaks: "what a feed sets over a newer quantity is found",
        file: "src/state/listing/mod.rs",
        right: "self.request(stamp);\n        self.must_read = true;",
        wrong: "",
        caught_by: Test("src/state/tests", "scripts", "script::feeds"),
    },
    Bug {
        breaks: "a request is answered once an idempotency key",
        file: "src/state/stock/request.rs",
        right: "return if known.body == body { known.reply } else { Reply::KeyReused };",
        wrong: "if known.body != body {\n                return Reply::KeyReused;\n            }",
        caught_by: Test("src/state/tests", "scripts", "script::requests"),
    },
    Bug {
        breaks: "nobody else pushes to a channel while its owner's lease runs",
        file: "src/state/sync/owners.rs",
        right: "now < owner.lease_until",
        wrong: "now > limits::TIME_MAX",
        caught_by: Test("src/state/tests", "scripts", "script::owners"),
    },
    Bug {
        breaks: "a push that was confirmed may have overwritten a sale",
        file: "src/state/listing/mod.rs",
        right: "self.open = self.since_request;",
        wrong: "self.open = Open::default();",
        caught_by: Test("src/state/tests", "scripts", "script::a_sale_between_reading_and_setting"),
    },
    Bug {
        breaks: "a push of an unknown outcome may still be applied",
        file: "src/state/listing/mod.rs",
        right: "shown.max(in_flight).max(unanswered).max(0)",
        wrong: "shown.max(in_flight).max(0)",
        caught_by: EXPOSURE,
    },
    Bug {
        breaks: "a listing is read again when a lost push cannot be applied any more",
        file: "src/state/listing/mod.rs",
        right: "self.must_read |= self.unanswered.is_some_and(|push| push.until <= now);",
        wrong: "",
        caught_by: Test("src/state/tests", "scripts", "script::an_answer_that_is_lost"),
    },
    Bug {
        breaks: "what a kit may still sell counts against its components",
        file: "src/state/allocation/mod.rs",
        right: "self.kits.containing(part)",
        wrong: "self.kits.containing(\"\")",
        caught_by: EXPOSURE,
    },
    Bug {
        breaks: "a kit and its components together show no more than is there",
        file: "src/state/allocation/mod.rs",
        right: "over.saturating_sub(self.saleable_at(part, None, location, true).max(0))",
        wrong: "over.min(0)",
        caught_by: Test("src/state/tests", "scripts", "script::kits"),
    },
    Bug {
        breaks: "a sale comes off the share of its channel, and nobody else's",
        file: "src/state/allocation/shares.rs",
        right: "-1",
        wrong: "if kind == MovementKind::Sale { return } else { -1 }",
        caught_by: Test("src/state/tests", "scripts", "script::shares"),
    },
    Bug {
        breaks: "a listing that is taken out counts until it shows nothing",
        file: "src/state/channel/leaving.rs",
        right: "leaves && !may_sell",
        wrong: "leaves && (listing.leaves || !may_sell)",
        caught_by: Test("src/state/tests", "scripts", "script::listings_taken_out"),
    },
    Bug {
        breaks: "a raise waits for what may still be sold elsewhere",
        file: "src/state/allocation/mod.rs",
        right: "most.clamp(least, wanted)",
        wrong: "wanted",
        caught_by: OVERSELLS,
    },
    Bug {
        breaks: "units missing on a channel may be sales on their way",
        file: "src/state/listing/mod.rs",
        right: "most + self.missing() + self.doubtful()",
        wrong: "most + self.doubtful()",
        caught_by: EXPOSURE,
    },
    Bug {
        breaks: "units missing on one channel are on sale on no other",
        file: "src/state/allocation/mod.rs",
        right: "missing.saturating_add(held)",
        wrong: "missing.min(0) + held",
        caught_by: Test("src/state/tests", "scripts", "script::a_lost_webhook"),
    },
    Bug {
        breaks: "a raise of a sum waits for what others may sell from its locations",
        file: "src/state/allocation/mod.rs",
        right: "exposures.placements.room(self, (sku, key), sources)",
        wrong: "exposures.placements.room(self, (sku, key), sources).max(i64::MAX / 2)",
        caught_by: Test(
            "src/state/tests",
            "warehouses",
            "shops_never_show_more_than_can_be_shipped",
        ),
    },
    Bug {
        breaks: "missing units that no order explains are on sale again",
        file: "src/state/listing/unexplained.rs",
        right: "found.since <= through",
        wrong: "found.since > through",
        caught_by: Test("src/state/tests", "scripts", "script::an_edit_by_hand"),
    },
    Bug {
        breaks: "who was replaced as the owner of a channel pushes nothing",
        file: "src/state/sync/owners.rs",
        right: "owner.epoch == epoch",
        wrong: "owner.epoch >= epoch",
        caught_by: Test("src/state/tests", "scripts", "script::owners"),
    },
    Bug {
        breaks: "the answer to an older request says nothing",
        file: "src/state/listing/reading.rs",
        right: "self.requested > intent",
        wrong: "false",
        caught_by: Test("src/state/tests", "scripts", "script::readings_told_again"),
    },
    Bug {
        breaks: "an order explains missing units, and is not taken off beside them",
        file: "src/state/listing/reading.rs",
        right: "self.unexplained.explain(units)",
        wrong: "units",
        caught_by: Test("src/state/tests", "scripts", "script::a_lost_webhook"),
    },
    Bug {
        breaks: "a listing is read after each order that its channel reports",
        file: "src/state/listing/reading.rs",
        right: "self.must_read |= rest != 0 || is_late && units < 0;",
        wrong: "",
        caught_by: Test("src/state/tests", "scripts", "script::cancellations"),
    },
    Bug {
        breaks: "stock that the ledger never counted is left alone",
        file: "src/state/listing/reading.rs",
        right: "self.uncounted = true;",
        wrong: "",
        caught_by: Test("src/state/tests", "scripts", "script::an_opening_count"),
    },
    Bug {
        breaks: "time that was agreed on does not go back",
        file: "src/state/machine/mod.rs",
        right: "stamp.now.max(self.data.now).min(limits::TIME_MAX)",
        wrong: "stamp.now.min(limits::TIME_MAX)",
        caught_by: RULES,
    },
    Bug {
        breaks: "an ack with an old lease is refused",
        file: "src/state/queue/lease.rs",
        right: "token == lease.token",
        wrong: "token >= lease.token",
        caught_by: Test("src/state/tests", "queue", "workers::an_old_lease_does_nothing"),
    },
    Bug {
        breaks: "a lease that is over is nobody's",
        file: "src/state/queue/lease.rs",
        right: "StartedMessage { attempts, place: StartedState::Leased { token, until } }",
        wrong: "StartedMessage { attempts, place: StartedState::Leased { token, until: until + 60_000 } }",
        caught_by: Test("src/state/tests", "queue", "workers::an_old_lease_does_nothing"),
    },
    Bug {
        breaks: "a message is tried as often as was said",
        file: "src/state/queue/lease.rs",
        right: "(held.attempts, delay)",
        wrong: "(held.attempts + 1, delay)",
        caught_by: Test(
            "src/state/tests",
            "queue",
            "workers::what_fails_n_times_is_given_up_and_can_be_tried_again",
        ),
    },
    Bug {
        breaks: "a message that is tried again keeps the place of its key",
        file: "src/state/queue/lists.rs",
        right: "of_key.active += 1;",
        wrong: "if !matches!(held.place, StartedState::Retry { .. }) {\n            of_key.active += 1;\n        }",
        caught_by: Test(
            "src/state/tests",
            "queue",
            "random::every_message_comes_until_it_is_finished",
        ),
    },
    Bug {
        breaks: "a message is given up after so many attempts",
        file: "src/state/queue/lease.rs",
        right: "attempts >= self.topic.settings.attempts",
        wrong: "attempts > self.topic.settings.attempts",
        caught_by: Test(
            "src/state/tests",
            "queue",
            "workers::what_fails_n_times_is_given_up_and_can_be_tried_again",
        ),
    },
    Bug {
        breaks: "a message stays while a group holds it",
        file: "src/state/queue/desk.rs",
        right: "self.topic.everybody().any(|group| group.pins(id))",
        wrong: "self.topic.everybody().all(|group| group.pins(id))",
        caught_by: Test(
            "src/state/tests",
            "queue",
            "anything::whatever_is_asked_two_nodes_agree_and_workers_get_through",
        ),
    },
    Bug {
        breaks: "a signature of another body is refused",
        file: "src/channels/signature/keys.rs",
        right: "code.as_slice().ct_eq(claim)",
        wrong: "u8::from(code.iter().zip(claim).take(16).all(|(one, other)| one == other)).into()",
        caught_by: SIGNATURES,
    },
    Bug {
        breaks: "what was signed long ago is refused",
        file: "src/channels/signature/claim.rs",
        right: "now_ms.abs_diff(at_ms) <= tolerance_ms",
        wrong: "at_ms <= now_ms + tolerance_ms",
        caught_by: SIGNATURES,
    },
    Bug {
        breaks: "who was isolated answers no linearizable read",
        file: "cluster/src/leader.rs",
        right: "ReadPolicy::ReadIndex",
        wrong: "ReadPolicy::LeaseRead",
        caught_by: Test("cluster", "nodes", "faults::an_isolated_leader_promises_nothing"),
    },
    Bug {
        breaks: "a snapshot says who the members are",
        file: "cluster/src/machine/adapter.rs",
        right: "self.members.clone().into()",
        wrong: "StoredMembership::default().into()",
        caught_by: RESTART,
    },
];
