//! The errors that merchants read in other words than operators: their codes, parameters and texts.
//!
//! Replies, dead letters and the failures of listings are stored as text, and are part of digests. So an error travels as its
//! text, and this table is the one definition of that encoding: the API decodes it with the same row that wrote it.
//! **Never change a text.** Add a row instead.
//!
//! A row with arguments has a function that writes its text. Other rows use [`ErrorCode::text`]. A text begins with fixed
//! words or a quoted parameter, and has fixed characters between any two parameters.

mod parser;

use alloc::string::String;

pub use parser::{FoundError, find};

macro_rules! errors {
    ($($code:ident = $name:ident $(($($parameter:ident: $type:ty),+))?: $text:literal;)+) => {
        /// The cause of an error.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ErrorCode {
            $(#[doc = concat!("`", stringify!($name), "`")] $code),+
        }

        impl ErrorCode {
            /// All codes.
            pub const ALL: &[Self] = &[$(Self::$code),+];
            /// Their names in the API, in the same order.
            pub const NAMES: &[&str] = &[$(stringify!($name)),+];

            /// Its name in the API.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$code => stringify!($name)),+ }
            }

            /// Its text, with `{name}` for a parameter and `{name:?}` for a quoted one.
            #[must_use]
            pub const fn text(self) -> &'static str {
                match self { $(Self::$code => $text),+ }
            }
        }

        $($(
            #[doc = concat!("Writes the text of [`ErrorCode::", stringify!($code), "`].")]
            #[must_use]
            pub fn $name($($parameter: $type),+) -> String {
                alloc::format!($text, $($parameter = $parameter),+)
            }
        )?)+
    };
}

errors! {
    // Bundles and SKUs
    BundleHasNoStock = bundle_has_no_stock: "a kit has no stock of its own; move its components";
    BundlesNested = bundles_nested: "kits are nested too deep, or in a circle";
    TooManyBundles = too_many_bundles(sku: &str, limit: usize): "{sku:?} is a part of {limit} kits already";
    BundleFractionInChange = bundle_fraction_in_change:
        "the kit takes a part of a unit, which an undo could not restore: record it as a single movement";
    BundleFractionInReturn = bundle_fraction_in_return: "the kit takes a part of a unit: record its return in the ERP";
    BundleWithQuota = bundle_with_quota(sku: &str): "escrow: {sku:?} is a kit, and has no stock of its own";
    BundleMadeStockless = bundle_made_stockless(sku: &str):
        "{sku:?} is a kit: say which of its components have no stock";
    ComponentInUse = component_in_use(sku: &str, bundle: &str):
        "{sku:?} is sold as a part of {bundle:?}: archive that kit first, or change its components";
    MergeBundleWithStock = merge_bundle_with_stock(bundle: &str, other: &str):
        "{bundle:?} is a kit, and {other:?} has stock of its own: take that out first, or remove the kit";
    MergeBreaksBundle = merge_breaks_bundle: "change the components of that kit first";
    MergeStockless = merge_stockless(sku: &str, other: &str):
        "{sku:?} is a SKU without stock, and {other:?} is not: make them alike first, with `sku set --no-stock` or \
         `--stock`";
    MergeTargetMissing = merge_target_missing(into: &str, from: &str):
        "there is no SKU {into:?}; `sku rename` gives {from:?} a new name";
    SkuExists = sku_exists(sku: &str): "{sku:?} is a SKU already; `sku merge` makes one of both";
    SkuArchived = sku_archived(sku: &str): "{sku:?} is archived; `stockraft sku unarchive` offers it again";
    SkuStockless = sku_stockless: "the SKU has no stock; `stockraft sku set --stock` changes that";

    // Dead letters
    OddLine = odd_line(order: &str, lines: &str):
        "odd_line: the order {order} is recorded without its line {lines}. Correct the line in the shop, or record its \
         units by hand. The error:";
    OddLineLegacy = odd_line_legacy:
        "odd_line: the order {order} is booked without its line {lines}. Correct the line in the shop, or book its units \
         by hand. Its fault:";
    EventTooLarge = event_too_large: "too_large: what it says is more than can be agreed on at once";
    MovementTooOld = movement_too_old: "too_old: the movement may have been forgotten already";
    MovementBeforeChannel = movement_before_channel:
        "too_old: it moved before its channel was known, and every count since has it; if its time is wrong, book it by \
         hand";
    OrderTooOld = order_too_old: "too_old: the order may have been forgotten already";
    OrderConflict = order_conflict(order: &str):
        "conflict: the order {order} came in two states with one timestamp, so the higher quantities count. Send its \
         current state with a later timestamp";
    OrderFinished = order_finished:
        "too_old: the order was finished, and only its number is kept; if units came back or were added, book them by \
         hand";
    ReservationTooOld = reservation_too_old(reservation: &str):
        "too_old: reservation {reservation} may have been forgotten already";
    OrderNumberReused = order_number_reused(units: i64, channel: &str, order: &str):
        "number_reused: the shop gave this order's number out before, perhaps before it was restored. The new order is \
         booked. The earlier one still holds {units} units, and the shop no longer knows it. Say what became of them: \
         stockraft order close {channel} {order} --as shipped|cancelled";

    // Channels
    AlreadyConnected = already_connected(channel: &str):
        "this shop is connected already as {channel:?}, and each of its sales would count twice. To change its settings: \
         stockraft channel connect {channel}";
    NotConnected = not_connected(channel: &str):
        "{channel:?} is not connected: `stockraft channel connect {channel}` does that";
    ChannelUnknown = channel_unknown(channel: &str): "there is no channel {channel:?}";
    ChannelRemoved = channel_removed(channel: &str): "the channel {channel:?} was removed";
    ListingNotKnown = listing_not_known: "the channel does not know this listing";
    NotInConfig = not_in_config(channel: &str):
        "this node's config file has no channel {channel:?}: write it there and have the node reload the file (SIGHUP), \
         or use `stockraft channel connect`";
    OnlyInConfig = only_in_config(channel: &str):
        "{channel:?} is in the node's config file and not in the cluster, so its sales are not booked. Run `stockraft \
         channel add {channel}`, or take it out of the file";
    CloseInShadowMode = close_in_shadow_mode(channel: &str):
        "it is in shadow mode, so it would go on selling. Run `stockraft channel live {channel}` first";
    ChannelClosed = channel_closed(channel: &str): "closed until `stockraft channel open {channel}`";
    OpeningCountMissing = opening_count_missing(channel: &str):
        "choose the opening count first: `stockraft channel connect {channel}`";
    NeverCounted = never_counted(channel: &str):
        "the ledger never counted it: `stockraft channel count {channel}` takes the ERP's quantities";
    PrivateAddress = private_address: "this is an address of a private network; `test = true` allows it";

    // Listings
    ProductTypeMissing = product_type_missing:
        "Amazon does not say of which product type the listing is: set product_type in the SKU's listing";
    SupplySourceMissing = supply_source_missing:
        "the listing has quantities by location (Multi-Location Inventory), beside which one without a location would be \
         sold too. Map the SKU once for each location, with the id of its supply source as location_id";
    OfferNotPublished = offer_not_published: "offer_id must be of a published offer of this SKU";
    OfferIdMissing = offer_id_missing: "map it by its SKU and offer_id, without api";
    InventoryItemUnknown = inventory_item_unknown:
        "the listing's id must be the SKU of an inventory item of the Inventory API, or its api must be trading";
    ProductUnknown = product_unknown: "map the SKU to a product that exists, a variation with its parent_id";
    ParentIdInvalid = parent_id_invalid: "parent_id is a number: the parent product's id";
    DriftOutdated = drift_outdated: "there is no such drift: it was decided on, or has changed since; list them again";

    // Servers
    CredentialsKeyMissing = credentials_key_missing(channel: &str):
        "this node lacks the key of its credentials, and no member that answers has it. Nothing is received, polled or \
         pushed here. Run `stockraft cluster import-key FILE`, or `stockraft channel connect {channel}` with the \
         credentials";
    RestoredCopy = restored_copy:
        "this cluster is a restored copy, and changes nothing outside until `stockraft cluster activate`";
    CaExpiring = ca_expiring: "Run `stockraft cluster rotate`, or replace the authority as the page on TLS says.";
    CaKeyMissing = ca_key_missing:
        "it does not issue its own certificate: give it peer_tls.ca_key in place of cert and key, or rotate with \
         --keep-ca";
    CertificateNotRenewed = certificate_not_renewed: "Check peer_tls.ca_key and the clock. It is tried again by itself.";
    CertificateNameWrong = certificate_name_wrong(name: &str, node: u64):
        "the certificate does not carry the name {name}; `stockraft cert node --id {node}` makes one for this node";

    // `runtime` and the standard library write these two. A test compares them.
    CaUntrusted = ca_untrusted:
        "its certificate is of an authority that is not trusted ({reason}). Name its certificate in outgoing.ca of the \
         node's config, or for a command in --ca or SSL_CERT_FILE";
    OsError = os_error: " (os error {number})";
}
