//! The tables that turn conditions into alerts: one for each fix, and none while the node handles the matter.

use super::Code;

/// Conditions that end with another one of the same channel or of a server, and need no fix of their own.
pub struct Fold {
    /// The first of these that is present holds the symptoms.
    pub causes: &'static [Code],
    pub symptoms: &'static [Code],
    /// Wrong quantities are symptoms too if their parameter `cause` is one of these.
    pub obstacles: &'static [&'static str],
}

/// The obstacles whose cause may be at any channel.
pub const SHARED_OBSTACLES: &[&str] = &["awaits_room", "awaits_order"];

/// The ways in which calls to a shop fail, the most telling first. They come and go during one outage, so
/// `shop_failing` stands for them.
#[rustfmt::skip]
pub const CALL_FAULTS: &[Code] = &[
    Code::CredentialsRefused, Code::PushesFailing, Code::PollsFailing, Code::NoOwner, Code::CallsUsedUp,
    Code::PushesLimited, Code::PollsLimited, Code::SomePushesFailing, Code::QueueFailing, Code::PushesStalled,
];

/// The symptoms of an outage. They outlast it until their work is tried again, and are status meanwhile.
#[rustfmt::skip]
pub const OUTAGE: Fold = Fold {
    causes: CALL_FAULTS,
    symptoms: &[
        Code::PushesBehind, Code::PushesLate, Code::PushUnconfirmed, Code::PushDeferred, Code::MorePushesDeferred,
        Code::CatalogueFailing, Code::CataloguePartial, Code::ProductPollsFailing, Code::ManagedStockFailing,
        Code::SubscriptionsMissing, Code::WebhooksSilent, Code::DeliveriesLate, Code::KitsUnreadable,
        Code::QuantityUnreadable, Code::AuditOverdue, Code::AuditLacksOrders, Code::AuditLacksList,
        Code::AuditLacksQuantities, Code::AuditLimited, Code::NoRoute, Code::UnitsWaiting, Code::ErpStockVanished,
    ],
    obstacles: &["queued", "not_updated"],
};

const fn fold(
    causes: &'static [Code],
    symptoms: &'static [Code],
    obstacles: &'static [&'static str],
) -> Fold {
    Fold { causes, symptoms, obstacles }
}

/// The first row that applies counts. A cause may be a symptom in another row, but never of itself.
#[rustfmt::skip]
pub const FOLDS: &[Fold] = &[
    fold(&[Code::ShopFailing], CALL_FAULTS, &[]),
    fold(&[Code::Paused, Code::Watching, Code::Connecting], &[Code::DeliveriesInShadow], &["not_updated"]),
    OUTAGE,
    // A low disk keeps orders out only once the inbox refuses them.
    fold(&[Code::InboxRefuses, Code::DiskHangs, Code::PollPages], &[Code::UnitsWaiting], &[]),
    fold(&[Code::UnitsWaiting], &[Code::PurchaseUnpaid], &["awaits_order"]),
    fold(CALL_FAULTS, &[Code::LoweringDeferred, Code::LoweringIgnored, Code::RemovalStalled, Code::CheckoutSilent],
        &["not_applied", "awaits_room", "awaits_order"]),
    fold(&[Code::CredentialsRefused], &[Code::CredentialsExpired], &[]),
    fold(&[Code::PushRefused], &[Code::QuantityUnreadable], &["refused", "awaits_room"]),
    fold(&[Code::LoweringIgnored], &[Code::PushUnconfirmed], &["not_applied"]),
    fold(&[Code::PushUnconfirmed], &[], &["not_applied"]),
    fold(&[Code::LoweringDeferred], &[Code::PushDeferred, Code::MorePushesDeferred], &["queued"]),
    fold(&[Code::PushDeferred], &[Code::MorePushesDeferred], &["queued"]),
    fold(&[Code::SecondWriter], &[], &["second_writer"]),
    fold(&[Code::ListingsUncounted, Code::ManyDrifts], &[], &["undecided"]),
    fold(&[Code::SalesUnlinked, Code::ClosedButSelling], &[Code::ListingsUnlinked], &[]),
    fold(&[Code::ListingsUnlinked],
        &[Code::ListingUnknown, Code::ListingUnlinked, Code::ListingUntracked, Code::ListingOtherSku], &[]),
    fold(&[Code::DeadLetters, Code::SalesUnlinked, Code::PollPages], &[Code::OrderMissing], &[]),
    fold(&[Code::CatalogueFailing, Code::CataloguePartial], &[Code::ProductPollsFailing, Code::AuditLacksList], &[]),
    fold(&[Code::WebhooksStranded, Code::WebhooksPinned, Code::WebhookFailoverOff, Code::WebhookMoveFailed,
        Code::WebhooksDisabled, Code::SubscriptionsMissing, Code::WebhooksRejected],
        &[Code::WebhooksSilent, Code::WebhooksSilentAfterLoss], &[]),
    fold(&[Code::WebhooksDisabled], &[Code::SubscriptionsMissing], &[]),
];

impl Fold {
    /// Returns true if a condition with this code and this parameter `cause` is a symptom.
    #[must_use]
    pub fn covers(&self, code: Code, obstacle: &str) -> bool {
        self.symptoms.contains(&code) || self.obstacles.contains(&obstacle)
    }
}

impl Code {
    /// Returns true if its conditions are one item for each channel and obstacle.
    #[must_use]
    pub fn merges(self) -> bool {
        matches!(
            self,
            Self::ShopFailing
                | Self::PushRefused
                | Self::QuantityTooHigh
                | Self::QuantityTooLow
                | Self::QuantityNotUpdated
                | Self::ListingBlocked
                | Self::ListingOtherLocation
        ) || FOLDS.iter().any(|fold| fold.symptoms.contains(&self))
    }

    /// The minutes for which a condition is status, because the node tries again. Only a code that merges may have them.
    #[must_use]
    pub fn patience_minutes(self, obstacle: &str) -> Option<u64> {
        match (self, obstacle) {
            // The shop still offers sold units.
            (Self::PushesBehind, _) => Some(10),
            // Another node does the work meanwhile.
            (Self::NoRoute, _) => Some(15),
            // A large receipt takes hours at a shop with a low rate limit.
            (Self::PushesLate, _) | (Self::QuantityTooLow, "queued") => Some(12 * 60),
            (Self::PushUnconfirmed | Self::PushDeferred | Self::MorePushesDeferred, _) => Some(60),
            // If the whole shop fails, a poll shows that by then.
            (
                Self::CatalogueFailing
                | Self::CataloguePartial
                | Self::ProductPollsFailing
                | Self::ManagedStockFailing
                | Self::KitsUnreadable
                | Self::SubscriptionsMissing
                | Self::AuditLacksOrders
                | Self::AuditLacksList
                | Self::AuditLacksQuantities,
                _,
            ) => Some(6),
            _ => None,
        }
    }
}
