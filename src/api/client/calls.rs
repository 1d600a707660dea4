//! One function for each operation that the commands or the console use, named after its id in the `OpenAPI` document.
//!
//! A function takes the arguments of the path, then the body. [`ApiCall::query`] adds query parameters.

use hyper::Method;
use serde::Serialize;
use serde_json::Value;

use crate::{ApiCall, ApiRequest, RawFile};
use schema::access::{
    NewSession, NewUser, SessionRequest, TokenDetails, UserDetails, UserEdit, UserInvitation,
};
use schema::attention::{AttentionItem, AttentionList, HideRequest, TestMessage, UnhideRequest};
use schema::audits::{AuditFinding, AuditOverview};
use schema::catalogue::{
    BackorderAnswer, CatalogueDetails, CatalogueListing, CatalogueSettings, Links, Unlinks,
};
use schema::changes::{
    ChangeDetails, FileLayout, Imported, IncomingGoods, ReceiptDetails, ReceiptSummary, Undone,
};
use schema::channel_test::{ChannelRecording, ChannelTest, ChannelTestRequest};
use schema::channels::{
    ChannelDetails, ChannelPlaces, Decided, DecidedDrifts, DriftDetails, DriftsDecision, ErpPage,
    PauseRequestBody, PushRequest, PushSwitch, RefusedListing, StockDifference,
};
use schema::checkout::{CheckoutDetails, CheckoutHold, CheckoutPairing};
use schema::cluster::{
    AddressChange, BackupStatus, CheckVerdict, ClusterStatus, Confirmation, Founding,
    LeadershipTransfer, MemberSpec, NodeHealth, Recovered, Recovery, RemovedMember,
};
use schema::connect::{
    ChallengeDetails, ClusterKey, ConnectRequest, ConnectionDetails, ConsentPage, ConsentState,
    KindDetails, OpeningChoice, OpeningDetails, PastedConsent,
};
use schema::credentials::AccessEntry;
use schema::documents::{DocumentDetails, DocumentLineDetails, DocumentRequest, DocumentResult};
use schema::explain::Explained;
use schema::feeds::{FeedDefinition, FeedDetails, FeedResult};
use schema::joining::{InvitationList, InvitationRequest, JoinRequest, NewInvitation, NodeGrant};
use schema::locations::{LocationDetails, LocationEdit};
use schema::manage::{ChannelEdit, CloseRequest, LiveChannel, MissingChannels, RemovalProgress};
use schema::mapping::{KitDetails, ListedName, MergeRequest, RenameRequest, SkuDefinition};
use schema::movements::{MovementDetails, MovementResults, MovementsRequest};
use schema::orders::{
    OrderClosing, OrderDetails, OrderSummary, OrderWay, ReturnDetails, ReturnRequest,
};
use schema::page::ListPage;
use schema::queue::{
    Concerned, DeadLetterDetails, KeptMessage, PauseRequest, Redrive, TopicDetails,
};
use schema::reorder::ReorderLine;
use schema::report::{SalesReport, StockTotals, StockValue};
use schema::reservations::{More, ReservationDetails, ReserveRequest, UnitsToSell};
use schema::rotation::{RotationRequest, RotationStatus};
use schema::settings::{EndpointTest, SavedSetting, SettingDetails, SettingEdit};
use schema::stock::{Locations, PreorderQueue, Shortfall, StockDays, StockDetails};
use schema::stocktakes::{
    NewCounts, NewStocktake, SavedCounts, StocktakeDetails, StocktakeSummary,
};
use schema::totp::{RecoveryCodes, TotpActivation, TotpRemoval, TotpSetup, TotpStatus};

/// One row of the table, for its comparison with the `OpenAPI` document.
#[derive(Debug)]
pub struct Operation {
    /// The name of its function.
    pub id: &'static str,
    /// The HTTP method, in capitals.
    pub method: &'static str,
    /// The path, with each argument's name in braces.
    pub path: &'static str,
    /// The names of the function's path arguments, in order.
    pub arguments: &'static [&'static str],
    /// The Rust type of its JSON body; empty if it has none.
    pub body: &'static str,
    /// The Rust type of its response.
    pub response: &'static str,
}

macro_rules! operations {
    ($(
        $method:ident $path:literal $id:ident($($argument:ident: $type:ty),*)
        $($body:ident: $body_type:ty)? => $response:ty;
    )+) => {
        $(
            #[doc = concat!("`", stringify!($method), " ", $path, "`")]
            pub fn $id($($argument: $type,)* $($body: $body_type)?) -> ApiCall<$response> {
                ApiRequest::new(Method::$method, $path, &[$(&$argument),*])$(.body($body))?.typed()
            }
        )+

        /// All operations of this module.
        pub const OPERATIONS: &[Operation] = &[$(Operation {
            id: stringify!($id),
            method: stringify!($method),
            path: $path,
            arguments: &[$(stringify!($argument)),*],
            body: stringify!($($body_type)?),
            response: stringify!($response),
        }),+];
    };
}

operations! {
    // Cluster
    POST "/cluster/activate" activate_cluster() => Confirmation;
    GET "/cluster/backup" backup() => RawFile;
    GET "/cluster/backup-status" backup_status() => BackupStatus;
    POST "/cluster/confirm-clock" confirm_clock() => Confirmation;
    GET "/cluster/health" cluster_health() => NodeHealth;
    POST "/cluster/init" init_cluster() body: &Founding => Confirmation;
    GET "/cluster/invitations" list_invitations() => InvitationList;
    POST "/cluster/invitations" invite_node() body: Option<&InvitationRequest> => NewInvitation;
    DELETE "/cluster/invitations/{id}" withdraw_invitation(id: &str) => Confirmation;
    POST "/cluster/join" join_cluster() body: &JoinRequest => NodeGrant;
    PUT "/cluster/key" import_key() body: &ClusterKey => Confirmation;
    POST "/cluster/key/export" export_key() => ClusterKey;
    POST "/cluster/members" add_member() body: &MemberSpec => Confirmation;
    DELETE "/cluster/members/{id}" remove_member(id: u64) => RemovedMember;
    PUT "/cluster/members/{id}/addresses" update_member(id: &str) body: &AddressChange => Confirmation;
    POST "/cluster/members/{id}/demote" demote_member(id: u64) => Confirmation;
    POST "/cluster/members/{id}/promote" promote_member(id: u64) => Confirmation;
    POST "/cluster/recover" recover_cluster() body: &Recovery => Recovered;
    POST "/cluster/restore" restore() => Confirmation;
    GET "/cluster/rotation" rotation_status() => RotationStatus;
    POST "/cluster/rotation" rotate_keys() body: Option<&RotationRequest> => RotationStatus;
    POST "/cluster/snapshot" build_snapshot() => Confirmation;
    GET "/cluster/status" cluster_status() => ClusterStatus;
    POST "/cluster/transfer-leadership" transfer_leadership() body: &LeadershipTransfer => Confirmation;
    GET "/cluster/verify" verify_cluster() => CheckVerdict;
    GET "/v1/settings" list_settings() => ListPage<SettingDetails>;
    DELETE "/v1/settings/{name}" remove_setting(name: &str) => Confirmation;
    PUT "/v1/settings/{name}" put_setting(name: &str) body: &SettingEdit => SavedSetting;
    POST "/v1/settings/{name}/test" test_endpoint(name: &str) => EndpointTest;
    GET "/v1/token" get_token() => TokenDetails;

    // Stock
    GET "/v1/attention" list_attention() => AttentionList;
    POST "/v1/attention/hide" hide_attention_item() body: &HideRequest => AttentionItem;
    POST "/v1/attention/test" send_test_message() => TestMessage;
    POST "/v1/attention/unhide" unhide_attention_item() body: &UnhideRequest => AttentionItem;
    GET "/v1/export" export() => RawFile;
    GET "/v1/location-kinds" list_location_kinds() => ListPage<LocationDetails>;
    PUT "/v1/location-kinds/{location}" put_location_kind(location: &str) body: &LocationEdit => Confirmation;
    GET "/v1/locations" get_locations() => Locations;
    PUT "/v1/locations" put_locations() body: &Locations => Locations;
    POST "/v1/movements" book_movements() body: &MovementsRequest => MovementResults;
    GET "/v1/preorders" list_preorders() => ListPage<PreorderQueue>;
    GET "/v1/reorder" list_reorder() => ListPage<ReorderLine>;
    GET "/v1/reorder/export" export_reorder() => RawFile;
    GET "/v1/report/sales" report_sales() => SalesReport;
    GET "/v1/report/totals" report_totals() => StockTotals;
    GET "/v1/report/value" report_value() => StockValue;
    GET "/v1/report/value/export" export_value() => RawFile;
    GET "/v1/shortfalls" list_shortfalls() => ListPage<Shortfall>;
    GET "/v1/stock" list_stock() => ListPage<StockDetails>;
    GET "/v1/stock/{sku}" get_stock(sku: &str) => StockDetails;
    GET "/v1/stock/{sku}/days" get_stock_days(sku: &str) => StockDays;
    GET "/v1/stock/{sku}/movements" list_movements(sku: &str) => ListPage<MovementDetails>;

    // Channels
    GET "/v1/audits" list_audits() => AuditOverview;
    POST "/v1/audits" start_audits() => AuditOverview;
    GET "/v1/audits/findings" list_audit_findings() => ListPage<AuditFinding>;
    GET "/v1/channels" list_channels() => ListPage<ChannelDetails>;
    DELETE "/v1/channels/{channel}" delete_channel(channel: &str) => RemovalProgress;
    GET "/v1/channels/{channel}" get_channel(channel: &str) => ChannelDetails;
    POST "/v1/channels/{channel}/add" add_channel(channel: &str) => ChannelDetails;
    POST "/v1/channels/{channel}/challenge" begin_challenge(channel: &str) body: &ConnectRequest => ChallengeDetails;
    GET "/v1/channels/{channel}/checkout" get_checkout(channel: &str) => CheckoutDetails;
    POST "/v1/channels/{channel}/checkout/pairing" pair_checkout(channel: &str) => CheckoutPairing;
    GET "/v1/channels/{channel}/checkout/plugin" get_checkout_plugin(channel: &str) => RawFile;
    GET "/v1/checkout-holds" list_checkout_holds() => ListPage<CheckoutHold>;
    DELETE "/v1/checkout-holds/{channel}/{order}" release_checkout_hold(channel: &str, order: &str) => Confirmation;
    POST "/v1/channels/{channel}/close" close_channel(channel: &str) body: &CloseRequest => ChannelDetails;
    GET "/v1/channels/{channel}/connection" get_connection(channel: &str) => ConnectionDetails;
    PUT "/v1/channels/{channel}/connection" connect_channel(channel: &str) body: &ConnectRequest => ConnectionDetails;
    GET "/v1/channels/{channel}/consent" get_consent(channel: &str) => ConsentState;
    POST "/v1/channels/{channel}/consent" begin_consent(channel: &str) body: &ConnectRequest => ConsentPage;
    PUT "/v1/channels/{channel}/consent" end_consent(channel: &str) body: &PastedConsent => ConsentState;
    POST "/v1/channels/{channel}/count" take_opening_count(channel: &str) => ChannelDetails;
    GET "/v1/channels/{channel}/differences" list_differences(channel: &str) => ListPage<StockDifference>;
    GET "/v1/channels/{channel}/page" get_erp_page(channel: &str) => ErpPage;
    POST "/v1/channels/{channel}/drifts" decide_drifts(channel: &str) body: &DriftsDecision => DecidedDrifts;
    GET "/v1/channels/{channel}/export" export_channel(channel: &str) => RawFile;
    GET "/v1/channels/{channel}/failures" list_failures(channel: &str) => ListPage<RefusedListing>;
    POST "/v1/channels/{channel}/live" make_channel_live(channel: &str) => LiveChannel;
    POST "/v1/channels/{channel}/open" open_channel(channel: &str) => ChannelDetails;
    GET "/v1/channels/{channel}/opening" get_opening(channel: &str) => OpeningDetails;
    POST "/v1/channels/{channel}/opening" choose_opening(channel: &str) body: &OpeningChoice => Imported;
    POST "/v1/channels/{channel}/pause" pause_channel(channel: &str) body: &PauseRequestBody => ChannelDetails;
    GET "/v1/channels/{channel}/places" get_places(channel: &str) => ChannelPlaces;
    PUT "/v1/channels/{channel}/places" put_places(channel: &str) body: &ChannelPlaces => ChannelPlaces;
    POST "/v1/channels/{channel}/push" push_channel(channel: &str) body: &PushRequest => ChannelDetails;
    PUT "/v1/channels/{channel}/pushes" switch_pushes(channel: &str) body: &PushSwitch => ChannelDetails;
    POST "/v1/channels/{channel}/reconcile" reconcile_channel(channel: &str) => ChannelDetails;
    POST "/v1/channels/{channel}/resume" resume_channel(channel: &str) => ChannelDetails;
    POST "/v1/channels/{channel}/resync" resync_channel(channel: &str) => ChannelDetails;
    POST "/v1/channels/{channel}/settings" edit_channel(channel: &str) body: &ChannelEdit => ChannelDetails;
    POST "/v1/channels/{channel}/shadow" shadow_channel(channel: &str) => ChannelDetails;
    POST "/v1/channels/{channel}/share" give_channel_share(channel: &str) => Imported;
    GET "/v1/channels/{channel}/test" get_channel_test(channel: &str) => ChannelTest;
    POST "/v1/channels/{channel}/test" begin_channel_test(channel: &str) body: &ChannelTestRequest => ChannelTest;
    GET "/v1/channels/{channel}/test/recording" get_channel_recording(channel: &str) => ChannelRecording;
    GET "/v1/config/channels" list_missing_channels() => MissingChannels;
    GET "/v1/drifts" list_drifts() => ListPage<DriftDetails>;
    POST "/v1/drifts/{id}/accept" accept_drift(id: &str) => Decided;
    POST "/v1/drifts/{id}/reject" reject_drift(id: &str) => Decided;
    GET "/v1/explain/{channel}/{sku}" explain(channel: &str, sku: &str) => Explained;
    GET "/v1/kinds/{kind}" get_kind(kind: &str) => KindDetails;
    GET "/v1/policies" get_policies() => Value;
    PUT "/v1/policies" put_policies() body: &impl Serialize => Value;

    // Stocktakes
    GET "/v1/stocktakes" list_stocktakes() => ListPage<StocktakeSummary>;
    POST "/v1/stocktakes" open_stocktake() body: &NewStocktake => StocktakeSummary;
    GET "/v1/stocktakes/{id}" get_stocktake(id: u64) => StocktakeDetails;
    POST "/v1/stocktakes/{id}/apply" apply_stocktake(id: u64) => Imported;
    POST "/v1/stocktakes/{id}/cancel" cancel_stocktake(id: u64) => StocktakeSummary;
    POST "/v1/stocktakes/{id}/counts" save_counts(id: u64) body: &NewCounts => SavedCounts;
    DELETE "/v1/stocktakes/{id}/counts/{sku}" clear_count(id: u64, sku: &str) => StocktakeSummary;

    // Changes
    GET "/v1/changes" list_changes() => ListPage<ChangeDetails>;
    GET "/v1/changes/{change}" get_change(change: &str) => ChangeDetails;
    POST "/v1/changes/{change}/undo" undo_change(change: &str) => Undone;
    GET "/v1/feeds" list_feeds() => ListPage<FeedDetails>;
    DELETE "/v1/feeds/{feed}" delete_feed(feed: &str) => FeedDetails;
    GET "/v1/feeds/{feed}" get_feed(feed: &str) => FeedDetails;
    PUT "/v1/feeds/{feed}" put_feed(feed: &str) body: &FeedDefinition => FeedDetails;
    POST "/v1/feeds/{feed}/accept" accept_feed_file(feed: &str) => FeedResult;
    POST "/v1/feeds/{feed}/files" send_feed_file(feed: &str) => FeedResult;
    POST "/v1/feeds/{feed}/reject" reject_feed_file(feed: &str) => FeedDetails;
    POST "/v1/imports/kits" import_kits() => Imported;
    POST "/v1/imports/layout" read_layout() => FileLayout;
    POST "/v1/imports/listings" import_listings() => Imported;
    POST "/v1/imports/products" import_products() => Imported;
    POST "/v1/imports/receipt" import_receipt() => Imported;
    POST "/v1/imports/skus" import_skus() => Imported;
    POST "/v1/imports/stock" import_stock() => Imported;
    GET "/v1/documents" list_documents() => ListPage<DocumentDetails>;
    POST "/v1/documents/actions" act_on_document() body: &DocumentRequest => DocumentResult;
    GET "/v1/documents/lines" list_document_lines() => ListPage<DocumentLineDetails>;
    GET "/v1/incoming" list_incoming() => ListPage<IncomingGoods>;
    POST "/v1/incoming/arrived" receive_incoming() => Imported;
    GET "/v1/receipts" list_receipts() => ListPage<ReceiptSummary>;
    GET "/v1/receipts/{reference}" get_receipt(reference: &str) => ReceiptDetails;
    GET "/v1/scans" look_up_scans() => Value;

    // Mapping
    POST "/v1/channels/{channel}/backorders" answer_backorders(channel: &str) body: &BackorderAnswer => CatalogueDetails;
    GET "/v1/channels/{channel}/catalogue" get_catalogue(channel: &str) => CatalogueDetails;
    PUT "/v1/channels/{channel}/catalogue" put_catalogue(channel: &str) body: &CatalogueSettings => CatalogueDetails;
    GET "/v1/channels/{channel}/catalogue/listings" list_catalogue(channel: &str) => ListPage<CatalogueListing>;
    POST "/v1/channels/{channel}/catalogue/read" read_catalogue(channel: &str) => CatalogueDetails;
    POST "/v1/channels/{channel}/links" link_listings(channel: &str) body: Option<&Links> => Imported;
    POST "/v1/channels/{channel}/unlink" unlink_listings(channel: &str) body: &Unlinks => CatalogueDetails;
    GET "/v1/kits" list_kits() => ListPage<KitDetails>;
    GET "/v1/listings" list_listings() => ListPage<ListedName>;
    GET "/v1/skus/{sku}" get_sku(sku: &str) => SkuDefinition;
    PUT "/v1/skus/{sku}" put_sku(sku: &str) body: &SkuDefinition => SkuDefinition;
    POST "/v1/skus/{sku}/archive" archive_sku(sku: &str) => StockDetails;
    POST "/v1/skus/{sku}/merge" merge_sku(sku: &str) body: &MergeRequest => StockDetails;
    POST "/v1/skus/{sku}/rename" rename_sku(sku: &str) body: &RenameRequest => StockDetails;
    POST "/v1/skus/{sku}/unarchive" unarchive_sku(sku: &str) => StockDetails;

    // Deliveries
    GET "/v1/orders" list_orders() => ListPage<OrderSummary>;
    GET "/v1/orders/{channel}/{order}" get_order(channel: &str, order: &str) => OrderDetails;
    POST "/v1/orders/{channel}/{order}/close" close_order(channel: &str, order: &str) body: &OrderClosing => OrderSummary;
    GET "/v1/orders/{channel}/{order}/returns" list_returns(channel: &str, order: &str) => ListPage<ReturnDetails>;
    POST "/v1/orders/{channel}/{order}/returns" take_return(channel: &str, order: &str) body: &ReturnRequest => ListPage<ReturnDetails>;
    GET "/v1/orders/{channel}/{order}/way" get_order_way(channel: &str, order: &str) => OrderWay;

    // Reservations
    GET "/v1/reservations" list_reservations() => ListPage<ReservationDetails>;
    POST "/v1/reservations" create_reservation() body: &ReserveRequest => ReservationDetails;
    GET "/v1/reservations/{id}" get_reservation(id: &str) => ReservationDetails;
    POST "/v1/reservations/{id}/confirm" confirm_reservation(id: &str) body: &UnitsToSell => ReservationDetails;
    POST "/v1/reservations/{id}/extend" extend_reservation(id: &str) body: &More => ReservationDetails;
    POST "/v1/reservations/{id}/release" release_reservation(id: &str) => ReservationDetails;

    // People
    DELETE "/v1/session" sign_out() => Confirmation;
    POST "/v1/session" sign_in() body: &SessionRequest => NewSession;
    GET "/v1/session/totp" get_totp() => TotpStatus;
    POST "/v1/session/totp/disable" disable_totp() body: &TotpRemoval => Confirmation;
    POST "/v1/session/totp/enable" enable_totp() body: &TotpActivation => RecoveryCodes;
    POST "/v1/session/totp/prepare" prepare_totp() => TotpSetup;
    GET "/v1/access" list_access() => ListPage<AccessEntry>;
    DELETE "/v1/access/{id}" revoke_access(id: &str) => Confirmation;
    GET "/v1/users" list_users() => ListPage<UserDetails>;
    POST "/v1/users" invite_user() body: &NewUser => UserInvitation;
    DELETE "/v1/users/{name}" remove_user(name: &str) => Confirmation;
    PUT "/v1/users/{name}" put_user(name: &str) body: &UserEdit => Confirmation;
    POST "/v1/users/{name}/invitation" reset_user(name: &str) => UserInvitation;
    DELETE "/v1/users/{name}/totp" reset_totp(name: &str) => Confirmation;

    // Queue
    GET "/v1/topics" list_topics() => ListPage<TopicDetails>;
    GET "/v1/topics/{topic}" get_topic(topic: &str) => TopicDetails;
    GET "/v1/topics/{topic}/dead" list_dead(topic: &str) => ListPage<DeadLetterDetails>;
    POST "/v1/topics/{topic}/dead/redrive" redrive(topic: &str) body: &Redrive => Concerned;
    DELETE "/v1/topics/{topic}/dead/{id}" delete_dead(topic: &str, id: &str) => Concerned;
    GET "/v1/topics/{topic}/messages" list_messages(topic: &str) => ListPage<KeptMessage>;
    DELETE "/v1/topics/{topic}/messages/{id}" delete_message(topic: &str, id: &str) => Concerned;
    POST "/v1/topics/{topic}/pause" pause_topic(topic: &str) body: Option<&PauseRequest> => TopicDetails;
    POST "/v1/topics/{topic}/resume" resume_topic(topic: &str) body: Option<&PauseRequest> => TopicDetails;
}
