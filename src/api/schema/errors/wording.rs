//! The words of errors for merchants, who have no command line and no config file.

use super::ErrorCode;

/// The [template](crate::conditions::template) of a code.
#[rustfmt::skip]
#[expect(clippy::too_many_lines, reason = "a table with one row for each code")]
pub(super) const fn template(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::BundleHasNoStock => "a bundle has no stock of its own; move its components",
        ErrorCode::BundlesNested => "bundles are nested too deep, or in a circle",
        ErrorCode::TooManyBundles => "{sku} is a part of {limit} bundles already",
        ErrorCode::BundleFractionInChange =>
            "the bundle takes a part of a unit, which an undo could not restore: record it as a single movement",
        ErrorCode::BundleFractionInReturn => "the bundle takes a part of a unit: record its return in the ERP",
        ErrorCode::BundleWithQuota => "{sku} is a bundle, and has no stock of its own for regional quotas",
        ErrorCode::BundleMadeStockless => "{sku} is a bundle: say which of its components have no stock",
        ErrorCode::ComponentInUse =>
            "{sku} is sold as a part of {bundle}: archive that bundle first, or change its components",
        ErrorCode::MergeBundleWithStock =>
            "{bundle} is a bundle, and {other} has stock of its own: take that out first, or remove the bundle",
        ErrorCode::MergeBreaksBundle => "change the components of that bundle first",
        ErrorCode::MergeStockless => "{sku} is a SKU without stock, and {other} is not",
        ErrorCode::MergeTargetMissing => "there is no SKU {into}",
        ErrorCode::SkuExists => "{sku} is a SKU already",
        ErrorCode::SkuArchived => "{sku} is archived",
        ErrorCode::SkuStockless => "the SKU has no stock",
        ErrorCode::OddLine | ErrorCode::OddLineLegacy =>
            "The order {order} is recorded without its line {lines}. Correct the line in the shop, or record its units by \
             hand. The error:",
        ErrorCode::EventTooLarge => "Too large: the event has more data than can be recorded at once",
        ErrorCode::MovementTooOld => "Too old: the movement may have been forgotten already",
        ErrorCode::MovementBeforeChannel =>
            "Too old: it moved before its shop was known, and every count since has it; if its time is wrong, record it by \
             hand",
        ErrorCode::OrderTooOld => "Too old: the order may have been forgotten already",
        ErrorCode::OrderConflict =>
            "The order {order} came in two states with one timestamp, so the higher quantities count. The shop must send its \
             current state with a later timestamp",
        ErrorCode::OrderFinished =>
            "Too old: the order was finished, and only its number is kept; if units came back or were added, record them by \
             hand",
        ErrorCode::ReservationTooOld => "Too old: reservation {reservation} may have been forgotten already",
        ErrorCode::OrderNumberReused =>
            "Reused order number: the shop gave this order's number out before, perhaps before it was restored. The new order \
             is recorded. The earlier one still holds {units:unit}, and the shop no longer knows it. Under Orders, close \
             order {order} as shipped or cancelled",
        ErrorCode::AlreadyConnected =>
            "this shop is connected already as {channel}, and each of its sales would count twice",
        ErrorCode::NotConnected => "{channel} is not connected",
        ErrorCode::ChannelUnknown => "there is no shop {channel}",
        ErrorCode::ChannelRemoved => "the shop {channel} was removed",
        ErrorCode::ListingNotKnown => "the shop does not know this listing",
        ErrorCode::NotInConfig => "this server's config file has no shop {channel}",
        ErrorCode::OnlyInConfig =>
            "{channel} is in the server's config file and is not added yet, so its sales are not recorded",
        ErrorCode::CloseInShadowMode => "it is only watched, so it would go on selling",
        ErrorCode::ChannelClosed => "closed until you reopen it",
        ErrorCode::OpeningCountMissing => "choose the opening count first",
        ErrorCode::NeverCounted => "it was never counted here: count it, or accept the ERP's quantity",
        ErrorCode::PrivateAddress =>
            "this is an address of a private network; use a public address, or ask an operator to allow this one",
        ErrorCode::ProductTypeMissing =>
            "Amazon does not say of which product type the listing is: upload a listings file with its “Product type” under \
             Changes",
        ErrorCode::SupplySourceMissing =>
            "the listing has quantities by location (Multi-Location Inventory), beside which one without a location would be \
             sold too. Map the SKU once for each location, with the id of its supply source as “Location ID” in a listings \
             file",
        ErrorCode::OfferNotPublished => "the “Offer ID” of its link must be that of a published offer of this SKU",
        ErrorCode::OfferIdMissing => "upload a listings file under Changes, with its eBay SKU as “ID” and its “Offer ID”",
        ErrorCode::InventoryItemUnknown =>
            "the listing's id must be the SKU of an inventory item of the Inventory API, unless it is linked as a Seller Hub \
             listing",
        ErrorCode::ProductUnknown =>
            "map the SKU to a product that exists. In a listings file, a variation also needs its “Parent ID”",
        ErrorCode::DriftOutdated =>
            "nothing was decided: the shop's number has changed, or the question was already answered",
        ErrorCode::ParentIdInvalid => "“Parent ID” in a listings file must be a number: the parent product's id",
        ErrorCode::CredentialsKeyMissing =>
            "this server lacks the key of its credentials, and no server that responds has it. It cannot read or \
             update the shop. Enter the credentials again, or import the recovery key",
        ErrorCode::RestoredCopy =>
            "this is a restored copy, and changes nothing outside until an operator activates it",
        ErrorCode::CaExpiring => "Rotate the servers' keys, or replace the CA as the page on TLS says.",
        ErrorCode::CaKeyMissing =>
            "it does not issue its own certificate: give it the CA's key in place of a certificate, or keep the CA when you \
             rotate",
        ErrorCode::CertificateNotRenewed => "Check the CA's key file and the clock. It is tried again by itself.",
        ErrorCode::CertificateNameWrong => "the certificate does not carry the name {name}; issue one for this server",
        ErrorCode::CaUntrusted =>
            "its certificate is from a CA that is not trusted ({reason}). An operator can add it to the server's trusted CAs",
        ErrorCode::OsError => "",
    }
}
