//! The choices, formats and bounds of fields, which their Rust types do not express.
//!
//! A row names its fields as `Schema.field` or `operation.parameter`, separated by spaces. A name alone applies everywhere.

use schema::Named as _;
use schema::page::PAGE_MAX;
use serde_json::{Map, Value, json};
use state::limits::{self, DAY_MS, MINUTE_MS, NAME_LEN_MAX, QUANTITY_MAX, SECOND_MS};
use state::queue::settings::{CONCURRENCY_MAX, MESSAGES_MAX};

/// The values of strings. A field in several rows has the values of all of them.
#[rustfmt::skip]
const CHOICES: &[(&str, &[&str])] = &[
    ("TokenDetails.scopes", schema::access::TokenScope::NAMES),
    ("TokenDetails.role UserDetails.role NewUser.role UserEdit.role", schema::access::UserRole::NAMES),
    ("AttentionGroup.kind", schema::attention::AttentionKind::NAMES),
    ("AuditDetails.status", schema::audits::AuditStatus::NAMES),
    ("AuditProgress.step", schema::audits::AuditStep::NAMES),
    ("CatalogueDetails.backorders CatalogueListing.backorders BackorderAnswer.answer", schema::catalogue::BackorderIntent::NAMES),
    ("CatalogueListing.status", schema::catalogue::LinkStatus::NAMES),
    ("CatalogueDetails.linking CatalogueSettings.linking ConnectRequest.linking", schema::catalogue::Linking::NAMES),
    ("CatalogueListing.tracking", schema::catalogue::StockTracking::NAMES),
    ("ChangeDetails.no_undo", schema::changes::NoUndo::NAMES),
    ("ChangeDetails.status", schema::changes::ChangeStatus::NAMES),
    ("Imported.kind ChangeDetails.kind", schema::changes::ChangeType::NAMES),
    ("read_layout.kind", schema::changes::LayoutKind::NAMES),
    ("import_receipt.list", schema::changes::ReceiptUnits::NAMES),
    ("ChannelTestStep.outcome", schema::channel_test::TestOutcome::NAMES),
    ("ChannelTestStep.step", schema::channel_test::TestStage::NAMES),
    ("ChannelDetails.breaker", schema::channels::BreakerStatus::NAMES),
    ("StockDifference.status", schema::channels::DifferenceStatus::NAMES),
    ("Decided.status", schema::channels::DriftDecision::NAMES),
    ("Defined.edits ChannelEdit.edits", schema::channels::EditTreatment::NAMES),
    ("CheckoutDetails.status", schema::checkout::ProtectionStatus::NAMES),
    ("CertificateDetails.purpose", schema::cluster::CertificateUse::NAMES),
    ("ClusterStatus.role", schema::cluster::NodeRole::NAMES),
    ("AttentionItem.action", schema::conditions::Action::NAMES),
    ("ConditionCount.code AttentionItem.code HealthFinding.code", schema::conditions::Code::NAMES),
    ("ConditionCount.severity AttentionItem.severity", schema::conditions::Severity::NAMES),
    ("ConnectionStep.step", schema::connect::ConnectStage::NAMES),
    ("SaleDelay.shortened_by", schema::connect::DelayFix::NAMES),
    ("OpeningChoice.source", schema::connect::OpeningSource::NAMES),
    ("SaleDelay.service_lag", schema::connect::ServiceLag::NAMES),
    ("DocumentRequest.action", schema::documents::DocumentAction::NAMES),
    ("DocumentDetails.status", schema::documents::DocumentStatus::NAMES),
    ("DocumentDetails.kind", schema::documents::DocumentType::NAMES),
    ("AccessEntry.kind", schema::credentials::AccessKind::NAMES),
    ("CodedError.code", schema::errors::ErrorCode::NAMES),
    ("FeedResult.status", schema::feeds::FeedOutcome::NAMES),
    ("FeedDetails.status", schema::feeds::FeedStatus::NAMES),
    ("FeedDefinition.missing", schema::feeds::MissingLevels::NAMES),
    ("LocationEdit.kind", schema::locations::LocationChoice::NAMES),
    ("LocationRole.kind", schema::locations::LocationType::NAMES),
    ("ListedName.source", schema::mapping::LinkSource::NAMES),
    ("MovementResult.outcome", schema::movements::MovementStatus::NAMES),
    ("MovementDetails.kind OrderEvent.kind StockChangeCause.kind", schema::movements::MovementType::NAMES),
    ("MovementResult.code", schema::movements::RejectionCode::NAMES),
    ("OffSaleUnits.reason", schema::off_sale::OffSaleReason::NAMES),
    ("delete_channel.open_orders OrderClosing.as", schema::orders::ClosingOutcome::NAMES),
    ("list_orders.sort", schema::orders::OrderSort::NAMES),
    ("OrderSummary.status list_orders.status", schema::orders::OrderStatus::NAMES),
    ("ToldChannel.status", schema::orders::UpdateStatus::NAMES),
    ("ProblemParameters.options", schema::problem::RequestOption::NAMES),
    ("LeaseResult.outcome", schema::queue::LeaseOutcome::NAMES),
    ("NewMessage.priority", schema::queue::MessagePriority::NAMES),
    ("PublishResult.outcome", schema::queue::PublishOutcome::NAMES),
    ("ReservationDetails.status", schema::reservations::ReservationState::NAMES),
    ("RotationProgress.step", schema::rotation::RotationStage::NAMES),
    ("BlockedUnits.reason", schema::stock::BlockedReason::NAMES),
    ("list_stock.only export.only report_totals.only", schema::stock::StockCondition::NAMES),
    ("StocktakeSummary.status", schema::stocktakes::StocktakeStatus::NAMES),
    ("get_stocktake.lines", schema::stocktakes::StocktakeView::NAMES),
    ("FeedDetails.status", &["removed"]),
    ("list_orders.status", &["all"]),
    ("MovementInput.kind", &["sale", "cancellation", "fulfilment", "fulfillment", "return", "receipt", "incoming", "transfer", "adjustment"]),
    ("KindDetails.consent", &["posted", "pasted"]),
    ("KindKey.need", &["needed", "optional", "by_consent", "for_consent"]),
    ("OperatorNotice.event", &["shortfall", "covered", "low", "drift", "large_change", "feed", "twin", "relabelled", "connection", "recount"]),
    ("StockChanged.type", &["stock.changed"]),
    ("OrderChanged.type", &["orders.changed"]),
    ("OrderChangeCause.kind", &["event", "request", "ledger"]),
    ("export.what", &["levels", "movements"]),
    ("export.format export_channel.format export_reorder.format", &["csv", "plain-csv", "jsonl", "xlsx"]),
    ("get_stock.consistency", &["local", "linearizable"]),
];

/// The last words in the names of times.
const TIME_WORDS: [&str; 5] = ["at", "time", "since", "until", "deadline"];
/// Times with other names.
const TIMES: &str = "last_push learned oldest_reading placed release_through shown_by touched \
    FeedDetails.tried OrderEvent.received Passport.received Passport.durable Passport.committed \
    Passport.applied RecipientDetails.sent ScheduleDetails.next";
/// Times that may also be a day, or lack a zone.
const LOOSE_TIMES: &str = "CloseRequest.until counted_at";
const DAYS: &str = "day due";

/// The least and the greatest number, length of a string, or length of a list.
#[rustfmt::skip]
fn bounds() -> Vec<(&'static str, i64, Value)> {
    let minute_ms = MINUTE_MS.cast_signed();
    vec![
        ("Idempotency-Key MovementInput.id MovementInput.sku MovementInput.location MovementInput.to_location \
          MovementInput.channel MovementInput.reference MovementInput.reason ReserveRequest.sku ReserveRequest.location \
          ReserveRequest.channel ReserveRequest.reference UnitsToReserve.sku UnitsToReserve.location \
          Change-Key NewMessage.key import_receipt.reference", 1, NAME_LEN_MAX.into()),
        ("MovementsRequest.movements", 1, limits::REQUEST_MOVEMENTS_MAX.into()),
        ("MovementInput.quantity", -QUANTITY_MAX, QUANTITY_MAX.into()),
        ("MovementInput.count DocumentLineInput.quantity ReturnRequest.sellable ReturnRequest.damaged", 0, QUANTITY_MAX.into()),
        ("ReserveRequest.quantity UnitsToReserve.quantity UnitsOfSku.quantity", 1, QUANTITY_MAX.into()),
        ("ReserveRequest.lines UnitsToSell.lines", 0, limits::RESERVATION_LINES_MAX.into()),
        ("ReserveRequest.ttl_s More.ttl_s", 1, (limits::RESERVATION_TTL_MAX_MS / SECOND_MS).into()),
        ("SkuDefinition.components", 0, limits::KIT_COMPONENTS_MAX.into()),
        ("Locations.locations", 0, limits::LOCATIONS_MAX.into()),
        ("Listings.listings Links.links Unlinks.ids", 0, limits::LISTING_ROWS_MAX.into()),
        ("BackorderAnswer.ids", 1, limits::LISTING_ROWS_MAX.into()),
        ("NewPolicies.policies", 0, limits::POLICIES_MAX.into()),
        ("RebalanceQuery.skus", 0, limits::WALKED_SKUS_MAX.into()),
        ("ChannelEdit.sells_from Defined.sells_from", 0, limits::SUM_LOCATIONS_MAX.into()),
        ("ChannelEdit.dedup_window_ms", minute_ms, limits::DEDUP_WINDOW_MAX_MS.into()),
        ("ChannelTestRequest.webhook_wait_s", 0, 120.into()),
        ("FeedDefinition.every_s", 60, (31 * DAY_MS / SECOND_MS).into()),
        ("HideRequest.for_ms", 1, (90 * DAY_MS).into()),
        ("InvitationRequest.valid_s", 1, (limits::ANSWER_KEEP_MS / SECOND_MS).into()),
        ("PublishRequest.messages Redrive.ids", 0, limits::REQUEST_MESSAGES_MAX.into()),
        ("NewMessage.delay_s NackRequest.delay_s", 0, (limits::DELAY_MAX_MS / SECOND_MS).into()),
        ("LeaseRequest.max Leases.leases NackRequest.leases Longer.leases", 1, limits::LEASE_MESSAGES_MAX.into()),
        ("LeaseRequest.lease_s Longer.lease_s", 1, (limits::LEASE_MAX_MS / SECOND_MS).into()),
        ("LeaseRequest.wait_s", 0, 300.into()),
        ("Behaviour.attempts", 1, 1_000.into()),
        ("Behaviour.backoff_ms", 0, DAY_MS.into()),
        ("Behaviour.backoff_max_ms", 0, (7 * DAY_MS).into()),
        ("Behaviour.retention_s", 1, (90 * DAY_MS / SECOND_MS).into()),
        ("Behaviour.replay_s", 0, (90 * DAY_MS / SECOND_MS).into()),
        ("Behaviour.dedup_s", 0, (30 * DAY_MS / SECOND_MS).into()),
        ("Behaviour.messages_max", 1, MESSAGES_MAX.into()),
        ("Behaviour.bytes_max", 1, (1_u64 << 40).into()),
        ("Behaviour.concurrency Behaviour.key_concurrency", 1, CONCURRENCY_MAX.into()),
        ("PerTime.count", 1, 1_000_000.into()),
        ("PerTime.per_ms", 1, DAY_MS.into()),
        ("verify_cluster.wait_s", 0, 3_600.into()),
        ("list_reorder.days export_reorder.days get_stock_days.days", 1, 366.into()),
        ("list_attention.limit", 0, 500.into()),
        ("limit", 1, PAGE_MAX.into()),
    ]
}

/// A field of a schema, or a parameter of an operation.
#[derive(Clone, Copy)]
pub(super) struct FieldName<'a> {
    pub(super) owner: &'a str,
    pub(super) name: &'a str,
}

impl FieldName<'_> {
    pub(super) fn is_in(self, row: &str) -> bool {
        row.contains(self.name)
            && row.split(' ').any(|entry| {
                entry == self.name || entry.split_once('.') == Some((self.owner, self.name))
            })
    }

    fn format(self) -> Option<&'static str> {
        let last_word = self.name.rsplit('_').next()?;
        if (TIME_WORDS.contains(&last_word) || self.is_in(TIMES)) && !self.is_in(LOOSE_TIMES) {
            return Some("date-time");
        }
        self.is_in(DAYS).then_some("date")
    }
}

/// Adds the constraints of a field to its schema.
pub(super) fn add(field: FieldName<'_>, schema: &mut Map<String, Value>) {
    // The type of an optional field is a list that ends with null.
    let Some(types) = schema.get("type").cloned() else { return };
    let kind = types.get(0).unwrap_or(&types).as_str().unwrap_or_default();
    if kind == "string"
        && let Some(format) = field.format()
    {
        schema.insert("format".into(), format.into());
    }
    if let Some((_, least, greatest)) = bounds().into_iter().find(|row| field.is_in(row.0)) {
        let (lower, upper) = match kind {
            "string" => ("minLength", "maxLength"),
            "array" => ("minItems", "maxItems"),
            _ => ("minimum", "maximum"),
        };
        schema.insert(lower.into(), least.into());
        schema.insert(upper.into(), greatest);
    }
    let rows = CHOICES.iter().filter(|row| field.is_in(row.0));
    let mut choices: Vec<Value> = rows.flat_map(|row| row.1).map(|name| json!(name)).collect();
    if choices.is_empty() {
        return;
    }
    if let Some(Value::Object(item)) = schema.get_mut("items") {
        item.insert("enum".into(), choices.into());
    } else {
        choices.extend(types.is_array().then_some(Value::Null));
        schema.insert("enum".into(), choices.into());
    }
}

/// The fields of all rows.
#[cfg(test)]
pub(super) fn entries() -> Vec<&'static str> {
    let rows = CHOICES.iter().map(|row| row.0).chain(bounds().into_iter().map(|row| row.0));
    rows.chain([TIMES, LOOSE_TIMES, DAYS]).flat_map(str::split_whitespace).collect()
}
