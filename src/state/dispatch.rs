//! Passes each command, and each request of the API, to its rule.
//!
//! The rules are methods of `Engine`, which holds the replicated data. `Work` holds the log index
//! and time of the current command, and collects its effects.

use rules::command::reply::RequestOutcome;
use rules::command::{ApiRequest, Confirm};
use rules::machine::Work;
use rules::machine::answers::RequestKind;
use rules::sync::PushReport;
use rules::{Command, Engine, Reply};

use crate::jobs;

#[expect(clippy::too_many_lines, reason = "one arm for each command")]
pub(crate) fn dispatch(engine: &mut Engine, work: &mut Work, mut command: Command) -> Reply {
    let now = work.stamp().now;
    engine.update_names(&mut command);
    match command {
        Command::Segment(segment) => engine.segment(work, segment),
        Command::Request { idempotency, request, token } => work.with_token(token, |work| {
            engine.once(work, RequestKind::Request, idempotency, |engine, work| {
                dispatch_request(engine, work, request)
            })
        }),
        Command::Seed { channels, policies, locations } => {
            engine.seed(work, channels, policies, locations)
        }
        Command::PutChannel { name, definition } => engine.put_channel(work, &name, definition),
        Command::PutPolicies { policies, replaces } => {
            engine.put_policies(work, policies, replaces)
        }
        Command::Map { sku, settings } => engine.map(work, &sku, settings),
        Command::List(rows) => engine.list(work, rows),
        Command::Claim { channel, node } => engine.claim(work, &channel, node),
        Command::Intend { channel, epoch, lane, skus } => {
            engine.intend(work, &channel, (epoch, lane), skus)
        }
        Command::Settle { channel, epoch, lane, intent, calls, outcomes } => {
            engine.settle(work, &channel, PushReport { epoch, lane, intent, calls }, outcomes)
        }
        Command::Tick => jobs::tick(engine, work),
        Command::PutLocations(locations) => engine.put_locations(locations),
        Command::PutLocationKind { location, kind } => {
            engine.put_location_kind(work, &location, kind)
        }
        Command::Checkpoint => engine.checkpoint(work.stamp()),
        Command::Report { checkpoint, node, report } => engine.report(checkpoint, node, report),
        Command::Queue(requests) => engine.handle_queue_request(work, requests),
        Command::Rebalance(skus) => engine.rebalance(work, skus),
        Command::RemoveChannel { channel, abandon } => {
            engine.remove_channel(work, &channel, abandon)
        }
        Command::CloseChannel { channel, until } => engine.close_channel(work, &channel, until),
        Command::OpenChannel { channel } => engine.open_channel(work, &channel),
        Command::Measured(rows) => engine.measured(work, rows),
        Command::Lagged { node, lags } => engine.lagged(work, node, lags),
        Command::Grant(grants) => engine.grant(work, grants),
        Command::Destroyed { node, keeping } => engine.destroyed(work, node, keeping),
        Command::Renew { channel, epoch, calls } => engine.renew(now, &channel, epoch, calls),
        Command::Release { channel, epoch } => engine.give_back(now, &channel, epoch),
        Command::Pause { channel, reason, for_ms } => engine.pause(now, &channel, reason, for_ms),
        Command::Resume { channel, owner } => engine.resume(&channel, owner),
        Command::PushNow { channel, sku, release_through } => {
            engine.push_now(work, &channel, sku, release_through)
        }
        Command::Reconcile { channel, unknown_for } => {
            engine.reconcile(work, &channel, unknown_for)
        }
        Command::Decide { drift, accept } => engine.decide(work, drift, accept),
        Command::DecideAll(decision) => engine.decide_all(work, &decision),
        Command::PutPlaces { channel, places, sums } => {
            engine.put_places(work, &channel, places, sums)
        }
        Command::Read { channel, listing } => engine.read_now(work, &channel, &listing),
        Command::TakeOpening { channel } => engine.take_opening(now, &channel),
        Command::Resync { channel } => engine.resync(now, &channel),
        Command::Overrule { channel: c } => engine.change_erp(now, &c, |erp| erp.overruled = now),
        Command::Change { step, token } => {
            work.with_token(token, |work| engine.change_step(work, step))
        }
        Command::Catalogue { channel: c, request } => engine.catalogue_request(work, &c, request),
        Command::Connection { channel, event } => engine.connection_event(work, &channel, event),
        Command::Checkout { channel, request } => engine.checkout(work, &channel, &request),
        Command::Attention(event) => engine.apply_attention(now, event),
        Command::Identity(event) => engine.identity_event(work, event),
        Command::Trust(event) => engine.trust_event(now, event),
        Command::NodeIdUsed(node) => engine.record_node_id(node),
        Command::Audit { channel, event } => engine.audit_event(work, channel.as_deref(), event),
    }
}

fn dispatch_request(engine: &mut Engine, work: &mut Work, request: ApiRequest) -> RequestOutcome {
    engine.attribute_to_request(work);
    if let ApiRequest::Confirm(Confirm { id, .. })
    | ApiRequest::Release(id)
    | ApiRequest::Extend(id, _) = &request
    {
        // If a node granted the reservation from its own quota, the cluster takes it over first.
        engine.adopt(work, id);
    }
    match request {
        ApiRequest::Movements(request) => match engine.movements(work, &request) {
            Ok(outcomes) => RequestOutcome::Movements(outcomes),
            Err(refused) => RequestOutcome::Refused(refused),
        },
        ApiRequest::Action(key, request) => engine.act(work, key, request),
        ApiRequest::Hold(request) => engine.hold(work, request),
        ApiRequest::Confirm(request) => engine.confirm(work, request),
        ApiRequest::Release(id) => engine.release(work, id),
        ApiRequest::Extend(id, ttl_ms) => engine.extend(work, id, ttl_ms),
        ApiRequest::Change(change) => {
            RequestOutcome::Changed(match dispatch(engine, work, change.into()) {
                Reply::Done => Ok(()),
                Reply::Rejected(reason) => Err(reason),
                other => Err(alloc::format!("{other:?}")),
            })
        }
        ApiRequest::MergeSku(request) => RequestOutcome::Changed(engine.merge_sku(work, &request)),
        ApiRequest::Stocktake(request) => {
            RequestOutcome::Changed(engine.stocktake_request(work, request))
        }
        ApiRequest::People(request) => engine.change_people(work, request),
        ApiRequest::Letters(letters) => engine.letters(work, letters),
        ApiRequest::Return(order, goods) => {
            RequestOutcome::Changed(engine.take_return(work, &order, goods))
        }
        ApiRequest::Setting(name, value) => engine.put_setting(work, name, value),
        ApiRequest::Access(request) => engine.change_access(work, request),
        ApiRequest::ReleaseCheckout(order) => {
            RequestOutcome::Changed(engine.release_checkout(work, &order))
        }
        ApiRequest::CloseOrder(request) => {
            RequestOutcome::Changed(engine.close_order(work, &request))
        }
    }
}
