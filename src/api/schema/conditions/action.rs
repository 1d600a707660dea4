//! The next steps. The command line shows one as a command, and the console as buttons.

use crate::named_enum;

named_enum! {
    /// The step that fixes a condition, or looks into it.
    Action {
        None = "none", OpenChannel = "open_channel", OpenSku = "open_sku", OpenOrder = "open_order",
        OpenChange = "open_change", OpenFeed = "open_feed", OpenTopic = "open_topic",
        OpenSystem = "open_system", Explain = "explain", Connect = "connect",
        RenewCredentials = "renew_credentials", Resume = "resume", Reopen = "reopen",
        GoLive = "go_live", UseAdapter = "use_adapter", StopPushes = "stop_pushes",
        ActivateCopy = "activate_copy", ConfirmClock = "confirm_clock",
        RotateKeys = "rotate_keys", ShowRotation = "show_rotation", SaveRecoveryKey = "save_recovery_key",
        SetPlace = "set_place", LinkListings = "link_listings", Count = "count", Push = "push",
        Redrive = "redrive", DecideDrift = "decide_drift", DecideFeed = "decide_feed",
        DecideDrifts = "decide_drifts", ListDifferences = "list_differences",
        ListDrifts = "list_drifts", ListOverdue = "list_overdue",
        CloseOrder = "close_order", ListDeliveries = "list_deliveries", Resync = "resync",
        DecideBackorders = "decide_backorders", ListBackorders = "list_backorders",
        ListLocations = "list_locations", EndRestoreWait = "end_restore_wait",
        KeepLocation = "keep_location", TestMessage = "test_message", Audit = "audit",
    }
}

impl Action {
    /// The [template](super::template) of its command, after `stockraft`. It may also name the parts of the subject.
    #[must_use]
    pub const fn command(self) -> Option<&'static str> {
        Some(match self {
            Self::None => return None,
            Self::OpenChannel => "channel status {channel}",
            Self::OpenSku | Self::KeepLocation => "stock get {sku}",
            Self::ListLocations => "stock locations",
            Self::OpenOrder => "order show {channel} {order}",
            Self::OpenChange => "change show {change}",
            Self::OpenFeed => "feed show {feed}",
            Self::OpenTopic => "queue dlq {topic}",
            Self::OpenSystem => "cluster status",
            Self::ActivateCopy => "cluster activate",
            Self::ConfirmClock => "cluster confirm-clock",
            Self::RotateKeys => "cluster rotate",
            Self::ShowRotation => "cluster rotation",
            Self::SaveRecoveryKey => "cluster export-key FILE",
            Self::Explain => "stock explain {channel} {sku}",
            Self::Connect => "channel connect {channel}",
            Self::RenewCredentials => "channel connect {channel} --renew",
            Self::Resume => "channel resume {channel}",
            Self::Reopen => "channel open {channel}",
            Self::GoLive => "channel live {channel}",
            Self::UseAdapter => {
                "channel set {channel} --fetches on && stockraft channel pushes {channel} on"
            }
            Self::StopPushes => "channel pushes {channel} off",
            Self::SetPlace => "channel place {channel} {place} LOCATION",
            Self::LinkListings => "channel listings {channel} --unlinked",
            Self::DecideBackorders => "channel backorders {channel} intended|unintended --all",
            Self::ListBackorders => "channel backorders {channel}",
            Self::Count => "stock import FILE",
            Self::Push => "channel push {channel} {sku}",
            Self::EndRestoreWait => "channel push {awaited} --end-restore-wait",
            Self::Redrive => "queue dlq|redrive deliveries",
            Self::DecideDrift => "drift accept|reject {drift}",
            Self::DecideDrifts => "drift accept|reject --channel {channel} --only IDS",
            Self::ListDifferences => "channel compare {channel}",
            Self::ListDrifts => "drift list",
            Self::ListOverdue => "stock document list --overdue",
            Self::DecideFeed => "feed accept|reject {feed}",
            Self::CloseOrder => "order close {channel} {order} --as shipped|cancelled",
            Self::ListDeliveries => "order list --waiting",
            Self::Resync => "channel resync {channel}",
            Self::TestMessage => "attention test",
            Self::Audit => "audit< {channel}>",
        })
    }
}
