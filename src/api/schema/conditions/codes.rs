//! The table of all codes.

use std::fmt::Display;

use super::{Action, Condition, Severity};
use crate::attention::AttentionKind;

/// The meaning of a code.
pub struct CodeSpec {
    pub kind: AttentionKind,
    pub severity: Severity,
    pub action: Action,
    pub parameters: &'static [&'static str],
    /// The [template](super::template) of the fact.
    pub text: &'static str,
    /// The template of the next step. It fits the console and the command line alike.
    pub cure: &'static str,
    /// The commands and setting keys behind the fix, or empty. Merchants do not see it.
    pub operator_hint: &'static str,
}

/// Declares [`Code`], and a constructor of [`Condition`] for each row. Its name is the code in the API. An empty argument
/// is a missing parameter.
macro_rules! codes {
    ($($code:ident = $name:ident($($parameter:ident),*): $kind:ident, $severity:ident, $action:ident,
        $text:literal, $cure:literal $(, $hint:literal)?;)+) => {
        /// The exact cause of a condition.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code { $($code),+ }

        impl crate::Named for Code {
            const ALL: &[Self] = &[$(Self::$code),+];
            const NAMES: &[&str] = &[$(stringify!($name)),+];

            fn name(self) -> &'static str {
                match self { $(Self::$code => stringify!($name)),+ }
            }
        }

        impl Code {
            #[must_use]
            pub const fn spec(self) -> &'static CodeSpec {
                match self {
                    $(Self::$code => &CodeSpec {
                        kind: AttentionKind::$kind,
                        severity: Severity::$severity,
                        action: Action::$action,
                        parameters: &[$(stringify!($parameter)),*],
                        text: $text,
                        cure: $cure,
                        operator_hint: concat!("" $(, $hint)?),
                    }),+
                }
            }
        }

        #[expect(clippy::too_many_arguments, reason = "one for each parameter of a text")]
        impl Condition {
            $(pub fn $name($($parameter: impl Display),*) -> Self {
                with_arguments(Code::$code, &[$(&$parameter),*])
            })+
        }
    };
}

fn with_arguments(code: Code, arguments: &[&dyn Display]) -> Condition {
    let names = code.spec().parameters.iter().map(ToString::to_string);
    Condition::new(code, names.zip(arguments.iter().map(ToString::to_string)).collect())
}

codes! {
    // The cluster
    NodeRemoved = node_removed(): NoMajority, Critical, OpenSystem,
        "This server was removed. Its numbers may be old, and it can record nothing.",
        "Use another server. Empty the disk of this one, and let it join as a new server.";
    NoCluster = no_cluster(): NoMajority, Critical, OpenSystem,
        "This server is not set up yet. Its numbers may be old, and it can record nothing.",
        "Set it up as the first server, or add it to the others and check that they reach it.",
        "For the first server, run `stockraft cluster init`. Otherwise check its peer port.";
    NoMajority = no_majority(reached, voters, other_release): NoMajority, Critical, OpenSystem,
        "This server reaches only {reached} of {voters} servers, counting itself. Its numbers may be old, and it can record nothing.\
         < Another release of stockraft runs on {other_release}. Install the same release on all servers.>",
        "Start the other servers, or fix the network between them.",
        "If their disks are lost, see `stockraft cluster recover --help`.";
    NoLeader = no_leader(other_release): NoMajority, Critical, OpenSystem,
        "This server does not reach the leading server. Its numbers may be old, and it can record nothing.\
         < Another release of stockraft runs on {other_release}. Install the same release on all servers.>",
        "The servers elect a new one within seconds. If this lasts, check the network between them.";
    MemberDown = member_down(server, needed): Server, Error, OpenSystem,
        "{server} does not respond.< If one more fails, nothing can be recorded: that needs {needed:server}.>",
        "Start it again, or remove it if it is lost.",
        "If it has a new address, run `stockraft cluster update`.";
    MemberCertificate = member_certificate(server, needed): Server, Error, OpenSystem,
        "{server} does not respond.< If one more fails, nothing can be recorded: that needs {needed:server}.>",
        "Check the certificates of both servers, and replace the invalid one.",
        "Run `stockraft check` on both servers to find it.";
    UpgradePending = upgrade_pending(server, needed): Server, Error, OpenSystem,
        "{server} runs another release of stockraft, and does not work with this server. It keeps storing webhooks.\
         < If one more fails, nothing can be recorded: that needs {needed:server}.>",
        "Install the same release on all servers.";
    MemberBehind = member_behind(server): Server, Error, OpenSystem,
        "{server} is far behind the others.",
        "If this lasts, check its disk and its network.";
    TwoVoters = two_voters(): Setup, Warning, OpenSystem,
        "There are only two voting servers. If either fails, stock cannot change.",
        "Add a third server.";
    InboxStranded = inbox_stranded(server): Server, Error, OpenSystem,
        "{server} was removed, and holds webhooks that the other servers have not recorded.",
        "Keep it running until it has handed them in. After a key rotation it cannot: polls find the orders, and shops \
         without polls must send them again.";
    KeysExposed = keys_exposed(nodes): Setup, Warning, RotateKeys,
        "Your keys and API tokens are still on the disk of a removed server: {nodes}.",
        "Replace the API tokens, then rotate the keys. Dismiss this if the disk is erased.";
    RotationUnfinished = rotation_unfinished(): Setup, Warning, ShowRotation,
        "A key rotation has not finished, so the former keys may still work.",
        "It continues by itself. Start or fix the servers that it waits for, or remove them.";
    KeyNotExported = key_not_exported(): Setup, Warning, SaveRecoveryKey,
        "The keys were rotated. The credentials in new backups need the new key.",
        "Save the new recovery key, and keep the file apart from the backups.",
        "Run `stockraft cluster export-key FILE`.";
    RecoveryKeyUnsaved = recovery_key_unsaved(): Setup, Warning, SaveRecoveryKey,
        "Nobody has saved the recovery key. Without it, a backup cannot restore your shop connections and settings.",
        "Save it as an owner, and keep it apart from this server and the backups.";
    TableForgets = table_forgets(table, limit, effect): Table, Warning, None,
        "The table {table} is nearly full. At {limit} entries it forgets the oldest. {effect}",
        "The runbook \"A table is full\" says what fills it.";
    TableRefuses = table_refuses(table, limit, effect): Table, Warning, None,
        "The table {table} is nearly full. At {limit} entries it refuses new ones. {effect}",
        "The runbook \"A table is full\" says what fills it.";
    TableGrows = table_grows(table, limit, effect): Table, Warning, None,
        "The table {table} has more than {limit} entries that are still needed. {effect}",
        "The runbook \"A table is full\" says what fills it.";
    MessageNotSent = message_not_sent(recipient): Notification, Warning, TestMessage,
        "A message to {recipient} could not be sent.",
        "Check the mail or the chat under Settings, or in the config file. Then send a test message.";
    WorkersStuck = workers_stuck(topic, group): Topic, Warning, OpenTopic,
        "A connected app ({group}) has not finished a message of {topic}.",
        "Restart the app.";
    DeadMessages = dead_messages(topic, group, messages): Topic, Warning, OpenTopic,
        "A connected app ({group}) could not process {messages:message} of {topic}.",
        "Fix the cause, then retry or delete the failed messages.";
    RestoredCopy = restored_copy(): Setup, Warning, ActivateCopy,
        "This is a restored copy. It updates no shop, reads no queue, sends no message and makes no backup.",
        "After a drill, delete it. If it replaces the original, stop all servers of the original and activate it.";
    Restored = restored(channels, awaited): ShopWarning, Warning, EndRestoreWait,
        "A backup was restored. No quantity is raised until the orders of {channels} are read again.",
        "Check that these shops can be reached.< If {awaited} stays unreachable, you can stop waiting for it. Units that it \
         sold since the backup may then be oversold.>";

    // One node
    InboxRefuses = inbox_refuses(server): Server, Error, OpenSystem,
        "{server} refuses webhooks.",
        "Make room on its disk, and check that it reaches the other servers.";
    NodeOverloaded = node_overloaded(server): Server, Error, OpenSystem,
        "{server} does not keep up with its work.",
        "Check its disk and its network.";
    NodeStopping = node_stopping(server): Server, Error, OpenSystem,
        "{server} is about to stop.",
        "Start it again when it has stopped.";
    DiskHangs = disk_hangs(server): Server, Error, None,
        "{server} cannot write to its disk.",
        "Check the disk.";
    HistoryDamaged = history_damaged(server): Server, Error, None,
        "{server} has a damaged history. Its stock levels are right, but it makes no backups.",
        "Check its disk. It fetches the history from another server by itself. If no other server has it, \
         rebuild it from the log and the last backup.",
        "Follow docs/operate/damage.md.";
    RaftDamaged = raft_damaged(server): Server, Error, None,
        "{server} has a damaged log or snapshot, and would not start again.",
        "Make a backup before you stop it, and check its disk.",
        "Then follow docs/operate/damage.md.";
    InboxDamaged = inbox_damaged(server): Server, Error, None,
        "{server} has a damaged inbox.",
        "Check its disk, and restart it while it reaches the other servers. It then polls for lost orders.";
    WebhooksLost = webhooks_lost(server, from, to, unpolled): Server, Error, None,
        "{server} had a damaged inbox, and may have lost webhooks that it accepted between {from} and {to}.",
        "Check its disk. Polls fetch the orders of that time.< Not polled so far: {unpolled}. Have these send them again.>";
    InboxSalvaged = inbox_salvaged(server, from, to, unpolled): Server, Warning, None,
        "{server} has replaced a damaged inbox, which held the webhooks between {from} and {to}.",
        "Check its disk.< Compare the orders of that time at the shops that were not polled: {unpolled}.> Then dismiss this.";
    DiskSlow = disk_slow(server): Server, Warning, None,
        "{server} has a slow disk.",
        "Stop other programs that write to it, or use a faster one.";
    DiskLow = disk_low(server): Server, Warning, None,
        "{server} is running out of disk space.",
        "Make the disk larger.";
    DiskFilling = disk_filling(server): Server, Warning, None,
        "{server} has a disk that will be full in about a month or less, at its current rate.",
        "Make the disk larger, or keep fewer backups on it.";
    ClockJumped = clock_jumped(server, difference): Setup, Error, ConfirmClock,
        "{server} does not follow its clock, which has jumped {difference}. It counts on from its last known time.",
        "If the clock is wrong, correct it. Confirm it only if it is right, as after a long downtime.";
    ClusterTimeAhead = cluster_time_ahead(server, difference): Setup, Error, None,
        "{server} has a clock that is {difference} behind the servers' shared time.",
        "If the clock is wrong, correct it. Otherwise the shared time runs at half speed until they agree. If that takes too \
         long, restore a backup from before the wrong time.";
    CertificateRefused = certificate_refused(server, advice): Setup, Error, None,
        "{server} has a certificate that is refused.",
        "{advice}";
    CertificateWarning = certificate_warning(server, advice): Setup, Warning, None,
        "{server} has a certificate that needs attention.",
        "{advice}";
    ConfigRefused = config_refused(server): Setup, Error, None,
        "{server} refused its config file.",
        "Correct the file, and have the server reload it. It would not start with this one.";
    ConfigWarning = config_warning(server): Setup, Warning, None,
        "{server} has a setting that is often a mistake.",
        "Change its config file, and have it reload. Dismiss this if the setting is intended.";
    SettingUnusable = setting_unusable(server, setting): Setup, Error, None,
        "{server} cannot use the setting {setting}.",
        "Enter it again under Settings, or import the recovery key.";
    BackupFailed = backup_failed(server): Backup, Error, None,
        "{server} could not make its backup.",
        "Check the room on its disk, and its backup settings. It tries again every 10 minutes.";

    // Stock and orders
    Oversold = oversold(product, units, locations, orders, preorders): Oversold, Critical, OpenSku,
        "{product} is short by {units:unit}< at {locations}><, for {orders}>.",
        "<No goods are expected for {preorders:pre-ordered unit}. >Receive more, or cancel an order in its shop. \
         If the units are on the shelf, correct the quantity.";
    OversellCovered = oversell_covered(product, units, orders): Oversold, Info, OpenSku,
        "{product} was short by {units:unit}<, for {orders}>.",
        "It is covered.";
    SalesUnlinked = sales_unlinked(channel, messages, sales): NotBooked, Critical, LinkListings,
        "{channel} sold or moved products that are not linked, so their units are still on sale: {sales}.",
        "Link the listings. The waiting sales are then recorded automatically.";
    DeadLetters = dead_letters(channel, messages): NotBooked, Critical, Redrive,
        "{messages:message} of {channel} could not be recorded, so sales may be missing from the stock.",
        "Remove the cause. Then try again.";
    Drift = drift(channel, product, units, difference, sells_from, overwritten, shown, shown_at, on_sale, if_accepted, to_count, if_rejected):
        Difference, Warning, DecideDrift,
        "{channel} showed {shown} of {product}< at {sells_from}> on {shown_at}, which its orders do not explain. On sale now: {on_sale}.",
        "<If the shop is right, {if_accepted} will be on sale. ><If the shop is right, count {to_count}. >If your stock is right, \
         {if_rejected} will be on sale.";
    DriftWithheld = drift_withheld(channel, product, units, difference, sells_from, withheld, shown, shown_at, on_sale, if_accepted, to_count, if_rejected):
        Difference, Warning, DecideDrift,
        "{channel} showed {shown} of {product}< at {sells_from}> on {shown_at}, which its orders do not explain. On sale now: {on_sale}.",
        "<If the shop is right, {if_accepted} will be on sale. ><If the shop is right, count {to_count}. >If your stock is right, \
         {if_rejected} will be on sale. Until then, no shop sells the missing {withheld:unit}.";
    ManyDrifts = many_drifts(channel, count, products, withheld): Difference, Warning, DecideDrifts,
        "{count:listing} changed in {channel} without an order: {products}.",
        "Their causes may differ. Review each, and accept only those that are right.< Until then, no shop sells the missing {withheld:unit}.>";
    UnitsWaiting = units_waiting(channel, product, units): ShopWarning, Warning, Explain,
        "{channel} lacks {units:unit} of {product}, and its orders could not be checked. The units stay off sale.",
        "Check that the shop's orders are polled: until then, its quantities may not rise. If nobody bought the units, release them.",
        "To release them, run `stockraft channel push CHANNEL SKU --release`.";
    PurchaseUnpaid = purchase_unpaid(channel, product, units): ShopWarning, Warning, Explain,
        "{channel} lacks {units:unit} of {product}, and listed no order within the payment period. The units stay off sale.",
        "Cancel the unpaid purchase in the shop. If there is none, or the units do not return, release them.",
        "To release them, run `stockraft channel push CHANNEL SKU --release`.";
    TransferUnrecorded = transfer_unrecorded(channel, product, units): ShopWarning, Warning, Explain,
        "{channel} reserved {units:unit} of {product}, which then left without an order. The units stay off sale.",
        "Record their transfer, or count the product. If you already have, or the stock here is right, release them.",
        "To release them, run `stockraft channel push CHANNEL SKU --release`.";
    ErpDrift = erp_drift(channel, product, units, difference, location): Difference, Warning, DecideDrift,
        "{channel} has {difference} of {product} at {location} than the stock here.",
        "Say which side is right. Until then, both keep their numbers.";
    FeedHeld = feed_held(feed, received): FeedHeld, Warning, DecideFeed,
        "The feed {feed} sent a file that would change many quantities.",
        "Apply the file if it is right. If not, drop it.";
    FeedFailing = feed_failing(feed): FeedFailing, Warning, OpenFeed,
        "The feed {feed} fails, so its quantities are old.",
        "Check its address, or ask its sender for a correct file.";
    FeedLate = feed_late(feed): FeedFailing, Warning, OpenFeed,
        "The feed {feed} is late, so its quantities are old.",
        "Ask its sender.";
    FeedRowsSkipped = feed_rows_skipped(feed): FeedFailing, Warning, OpenFeed,
        "The feed {feed} sent rows that were left out.",
        "Ask its sender to correct them, or create the SKUs.";
    GoodsOverdue = goods_overdue(references, more): Overdue, Warning, ListOverdue,
        "The goods of {references}< and {more} more> are overdue.",
        "Receive them if they have arrived. If not, ask the sender and enter a new due date, or close the order or transfer.";
    ChangeUnfinished = change_unfinished(name, done, rows): UnfinishedChange, Warning, OpenChange,
        "{name} was interrupted after {done} of {rows:row}.",
        "Send the file again to finish it, or undo the part that was applied.";
    OrderOpen = order_open(order, days, open, products): OpenOrder, Warning, CloseOrder,
        "Order {order} has been open for more than {days:day}, and keeps {open:unit} off sale<: {products}>.",
        "Finish it in the shop, or say here how it ended.";
    OrderLost = order_lost(order, open, products): OpenOrder, Warning, CloseOrder,
        "Order {order} is no longer known to its shop, and keeps {open:unit} off sale<: {products}>.",
        "Say here how it ended.";
    OrderOrphaned = order_orphaned(order, open, products): OpenOrder, Warning, CloseOrder,
        "Order {order} was open when its shop was disconnected, and keeps {open:unit} off sale<: {products}>.",
        "Say here how it ended, or connect the shop again.";
    CopiesDiffer = copies_differ(order, others, products): Mismatch, Warning, OpenOrder,
        "Order {order} is the same sale as {others}, but has other products<: {products}>. The products of both are off sale.",
        "Give the orders the same products in their shops.";
    Recount = recount(product, location, erp): Mismatch, Warning, OpenSku,
        "{product} may have a wrong quantity at {location}: an order was cancelled as out of stock, or an event could not be recorded exactly.",
        "Count it< in {erp}>. Units that were cancelled as out of stock stay off sale until then.";
    DeliveryWaits = delivery_waits(delivery, order, products): ErpDelivery, Warning, OpenOrder,
        "The delivery order< {delivery}> for order {order} waits<: {products}>.",
        "Finish the delivery order in the ERP.";
    ShippedInErp = shipped_in_erp(order, erp, units, products): ErpDelivery, Warning, OpenOrder,
        "Order {order} is still open in its shop, and {erp} has shipped {units:unit}<: {products}>.",
        "Fulfil the order in the shop. Its units are not deducted again.";
    CancelledInShop = cancelled_in_shop(order, erp, units, products): ErpDelivery, Warning, OpenOrder,
        "Order {order} was cancelled or reduced in its shop, and {erp} has shipped or reserved {units:unit} too many<: {products}>.",
        "Cancel them in the ERP, or record their return there. Dismiss this if the customer keeps them.";
    CancelledInErp = cancelled_in_erp(order, erp, units, products): ErpDelivery, Warning, OpenOrder,
        "Order {order} is still open in its shop, and {erp} has cancelled {units:unit}<: {products}>.",
        "Cancel the order in the shop, or ship it. Until then, its units stay off sale.";
    LocationUnsold = location_unsold(location, available, products): UnsoldLocation, Warning, KeepLocation,
        "No shop sells from the location {location}, which has {available:unit} of {products}.",
        "If its name is misspelt, transfer the units to the right location. Otherwise set its kind, or let a shop sell from it.";
    OpeningDoubled = opening_doubled(channel, products, location, managed): Mismatch, Warning, OpenSku,
        "{products} may be offered twice: the opening count from {channel} put all its units at {location}, and shops now \
         sell from {managed} too.",
        "If {channel} showed the units at {managed}, count {location}. If it showed only your own shelf, dismiss this.";
    WarehouseUnmapped = warehouse_unmapped(erp, location): Mismatch, Warning, OpenSku,
        "{erp} no longer updates the stock at {location}, and shops still offer it.",
        "Map its warehouse again, count the stock there as 0, or stop selling from it. Dismiss this if you keep its stock \
         up to date yourself.";
    LocationOutdated = location_outdated(location, shops): FeedFailing, Warning, ListLocations,
        "The quantities at {location} are too old, so they are no longer offered in {shops}.",
        "Check the shop or the feed that reports them. If it is gone for good, stop selling from this location.";

    // Calls to a channel
    ShopFailing = shop_failing(channel, fault, problem, advice): ShopDown, Critical, OpenChannel,
        "{problem}",
        "{advice}";
    PollsFailing = polls_failing(channel, advice): ShopDown, Critical, OpenChannel,
        "{channel} cannot be reached for its orders: its API cannot be asked what changed.",
        "<{advice}. >Until it responds, sales may be missing from the stock.";
    PollsLimited = polls_limited(channel): ShopDown, Critical, OpenChannel,
        "{channel} refuses polls because of its rate limit, so sales may be missing from the stock.",
        "Other apps may use up the account's calls. Poll less often: in the shop's connection, under “More”, raise \
         “Poll interval”, or shorten “Order history” before the first poll.",
        "The settings are `poll.every` and `poll.reach`.";
    PushesFailing = pushes_failing(channel, products): ShopDown, Critical, OpenChannel,
        "{channel} cannot be reached, and may sell units that are gone: quantities cannot be set or read.< Out of date: \
         {products}.>",
        "Check that the shop is up. It is tried again automatically.";
    PushesLimited = pushes_limited(channel, products): ShopDown, Critical, OpenChannel,
        "{channel} refuses calls because of its rate limit, and may sell units that are gone.< Out of date: {products}.>",
        "Lower its rate limit here, or stop other apps that use its calls.";
    SomePushesFailing = some_pushes_failing(channel, products): ShopDown, Critical, OpenChannel,
        "At {channel}, calls for some listings fail.< Out of date: {products}.>",
        "Check these listings in the shop. They are tried again automatically.";
    QueueFailing = queue_failing(channel): ShopDown, Critical, OpenChannel,
        "{channel} sends notifications, and its queue cannot be read.",
        "Check the URL of the SQS queue and the AWS access key in its connection.";
    PushesStalled = pushes_stalled(channel, listings, products): ShopDown, Critical, OpenChannel,
        "{channel} takes no quantities, and keeps selling. It is out of date in {listings:listing}: {products}.",
        "Check that the shop is up. It is tried again automatically.";
    CallsUsedUp = calls_used_up(channel, listings, products): ShopDown, Critical, OpenChannel,
        "{channel} has used up its calls of today, and keeps selling. It is out of date in {listings:listing}: {products}.",
        "Raise its daily rate limit if the shop allows more, or wait for the next day.";
    NoOwner = no_owner(channel, listings, products): ShopDown, Critical, OpenSystem,
        "{channel} is updated by no server, and keeps selling. It is out of date in {listings:listing}: {products}.",
        "Start the server that updates it, or give another one its settings.";
    PushesBehind = pushes_behind(channel, listings, products): ShopWarning, Warning, OpenChannel,
        "{channel} does not keep up, and is out of date in {listings:listing}: {products}.",
        "If the shop allows more calls, raise its rate limit here.";
    PushesLate = pushes_late(channel): ShopWarning, Warning, OpenChannel,
        "{channel} was updated late after several sales in the last 10 minutes.",
        "If the shop allows more calls, raise its rate limit here.";
    PollPages = poll_pages(channel): ShopWarning, Warning, OpenChannel,
        "A poll of {channel} does not reach its last page, so sales may be missing from the stock.",
        "Check the paging of its API.";

    // The connection of a channel
    CredentialsRefused = credentials_refused(channel): Credentials, Critical, RenewCredentials,
        "{channel} refuses the credentials. It is not updated, and keeps selling.",
        "Enter new credentials, unless the reason names another fix.";
    CredentialsExpire = credentials_expire(channel, day): ShopWarning, Warning, RenewCredentials,
        "At {channel}, a credential expires on {day}. From then on, no orders are read and no quantities are updated.",
        "Get a new one, and enter it. For a shop in the config file, put it there with its expiry date.";
    CredentialsExpired = credentials_expired(channel, day): ShopWarning, Warning, RenewCredentials,
        "At {channel}, a credential expired on {day}. Without it, no orders are read and no quantities are updated.",
        "Get a new one, and enter it. For a shop in the config file, put it there with its expiry date.";
    ApiVersionRetires = api_version_retires(channel, version, day): ShopWarning, Warning, OpenChannel,
        "{channel} uses version {version} of its service's API, which is retired on {day}. Calls may then fail.",
        "Upgrade stockraft. If the shop's connection has an “API version” under “More”, clear it or enter a later one.",
        "The setting is `api.version`.";
    ApiVersionDiffers = api_version_differs(channel, asked, served): ShopWarning, Warning, OpenChannel,
        "{channel} responds in version {served} of its API instead of {asked}, so orders or quantities may be misread.",
        "Upgrade stockraft. If the shop's connection has an “API version” under “More”, clear it or enter a later one.",
        "The setting is `api.version`.";
    CredentialsLocked = credentials_locked(channel, server): ShopWarning, Error, RenewCredentials,
        "{server} lacks the key of the credentials of {channel}. It cannot read or update that shop.",
        "Enter the credentials again, or import the recovery key.",
        "To import it, run `stockraft cluster import-key FILE`.";
    ConnectionOverridden = connection_overridden(channel, server): ShopWarning, Warning, None,
        "{server} also has {channel} in its config file, which overrides the connection.",
        "Remove the shop from that file.";
    ConnectionUnfinished = connection_unfinished(channel): Watching, Info, Connect,
        "The opening count of {channel} is not chosen yet.",
        "Finish connecting it.";
    AdapterUnused = adapter_unused(channel): ShopWarning, Info, UseAdapter,
        "The config file names an adapter for {channel}, and it is not called.",
        "Use it to read the shop's orders and update its quantities.";
    SubscriptionsMissing = subscriptions_missing(channel): ShopWarning, Warning, Connect,
        "Some webhooks of {channel} are not subscribed to, so sales may be found late.",
        "Check its connection.";
    WebhooksDisabled = webhooks_disabled(channel, topics): ShopWarning, Warning, OpenChannel,
        "{channel} switched off webhooks after failures: {topics}.",
        "Switch them on again there.";
    NoRoute = no_route(channel, server): ShopWarning, Warning, OpenSystem,
        "{server} cannot reach {channel}. Another server can, and does the work.",
        "Check the network of that server, and that no firewall of the shop blocks it.";
    WebhooksMoved = webhooks_moved(channel, address): ShopWarning, Info, Connect,
        "{channel} sends its webhooks to {address}, because the server at its own webhook address could not accept them.",
        "They return once that server runs steadily. If it is gone for good, change the public address in the shop's connection.";
    WebhooksStranded = webhooks_stranded(channel, address): ShopWarning, Warning, Connect,
        "{channel} sends its webhooks to a lost server at {address}, and no other server has a public address. Sales are \
         found late.",
        "Start that server, give another one a public address, or change the public address in the shop's connection.",
        "A server's public addresses are its `listen.public_urls`.";
    WebhooksPinned = webhooks_pinned(channel, address): ShopWarning, Warning, Connect,
        "{channel} sends its webhooks to a lost server at {address}, and that address was entered by hand. Sales are found \
         late.",
        "Start that server, or enter the address of another one, both at the shop and in its connection here.";
    WebhookFailoverOff = webhook_failover_off(channel, address): ShopWarning, Warning, Connect,
        "{channel} sends its webhooks to a lost server at {address}, and its failover is off. Sales are found late.",
        "Start that server, point the address at another one, or clear “Webhook failover delay” under “More” in the \
         shop's connection.",
        "The setting is `failover_after`.";
    WebhookMoveFailed = webhook_move_failed(channel, address): ShopWarning, Warning, Connect,
        "The webhooks of {channel} could not be moved to {address}. Sales are found late.",
        "Check that the shop reaches that address, and that its credentials may change webhooks.";
    WebhooksSilent = webhooks_silent(channel): ShopWarning, Warning, OpenChannel,
        "The webhooks of {channel} have stopped arriving. Only polls found its last sales.",
        "Check the shop's log of webhooks, and the DNS name, certificate, firewall and load balancer of their address.";
    WebhooksSilentAfterLoss = webhooks_silent_after_loss(channel): ShopWarning, Warning, OpenChannel,
        "The webhooks of {channel} have stopped arriving, and may go to a server that is down or was replaced.",
        "Point their address or its load balancer at a running server. For automatic failover, set the public \
         address in the shop's connection to that of one server.",
        "A server's public addresses are its `listen.public_urls`.";
    CheckoutsUnchecked = checkouts_unchecked(channel, checkouts): ShopWarning, Warning, OpenChannel,
        "{channel} got no response in time, and let {checkouts:checkout} proceed without a stock check.",
        "Their orders count as usual. If no server was down, check that the shop reaches the servers.";
    CheckoutSilent = checkout_silent(channel): ShopWarning, Warning, OpenChannel,
        "The checkout of {channel} has stopped asking before it sells, so it can oversell.",
        "Check that its plugin is active and reaches the servers, or pair it again.";
    WebhooksRejected = webhooks_rejected(channel): ShopWarning, Warning, OpenChannel,
        "A webhook for {channel} had a wrong signature in the last 10 minutes, and was rejected.",
        "If the shop sent it, give both the same secret.";
    WebhooksForeign = webhooks_foreign(channel, site): ShopWarning, Warning, OpenChannel,
        "For {channel}, webhooks come from \"<{site}>\", which is not its address. Their orders count only if the shop's API \
         confirms them.",
        "If that is the shop itself, add it to “Other shop addresses” under “More” in its connection. If it is a copy, \
         switch its webhooks off.",
        "The setting is `sites`.";

    // The settings of a channel
    Paused = paused(channel): NotUpdated, Critical, Resume,
        "{channel} is not updated, and keeps selling.",
        "Update it again. For a holiday, stop selling there as well.";
    Watching = watching(channel): Watching, Warning, GoLive,
        "{channel} is only watched. It is not updated, and keeps selling.",
        "See what would change, and go live.";
    Connecting = connecting(channel): Watching, Warning, Connect,
        "{channel} is only watched. It is not updated, and keeps selling.",
        "Finish connecting it.";
    ChannelClosed = channel_closed(channel, until, unlinked, refused): ShopWarning, Info, Reopen,
        "{channel} is closed< until {until}>: its listings go to 0, and its orders still count.< It keeps selling \
         {unlinked:unlinked listing}.>< It keeps selling {refused:listing} whose updates it refuses.>", "";
    ClosedButSelling = closed_but_selling(channel, products): Unlinked, Warning, LinkListings,
        "{channel} should have stopped selling, but these listings get no quantities: {products}.",
        "Link them, or stop their sales in the shop.";
    ChannelLeaving = channel_leaving(channel, listings): ShopWarning, Info, None,
        "{channel} is being removed, and has {listings:listing} left.", "";
    RemovalStalled = removal_stalled(channel, listings, until): ShopWarning, Warning, OpenChannel,
        "{channel} is being removed, and may still sell {listings:listing}.< At {until} it is removed as it is.>",
        "Fix the cause that its status names. Or end the listings in the shop, and disconnect it leaving its quantities.";
    ClosedWithoutPushes = closed_without_pushes(channel): ShopWarning, Warning, OpenChannel,
        "{channel} should have stopped selling, but gets no quantities.",
        "Stop the sales in the shop.";
    PlaceUnknown = place_unknown(channel, place): ShopWarning, Warning, SetPlace,
        "{channel} has orders at a location that is closed or not mapped<: {place}>.",
        "Map it to one of yours. Until then, its orders are recorded at the shop's default location.";
    PlaceAbandoned = place_abandoned(channel, place): ShopWarning, Warning, OpenChannel,
        "{channel} no longer gets quantities at its former location< {place}>, which may keep selling the last ones.",
        "In the shop, set the quantities at that location to 0, or stop selling from it. Then dismiss this.";
    LocationLeft = location_left(channel, location, orders): ShopWarning, Info, None,
        "{channel} no longer sells from \"{location}\", which still has to ship {orders:open order} of it.", "";
    SecondWriter = second_writer(channel, last_write): SecondWriter, Warning, OpenChannel,
        "{channel} gets quantities from another program.",
        "Switch off the stock sync of other apps there, and then review the quantities that it left. This item goes a day after the last write.";

    // Listings
    PushRefused = push_refused(channel, product, leaving, leaving_name): Refused, Critical, Push,
        "{channel} refuses the quantity of {product}.",
        "Fix the listing in the shop, or its link. Then try again.< The listing of {leaving_name} is being removed: you can also \
         end it in the shop, and remove its link.>";
    LoweringDeferred = lowering_deferred(channel, product): Refused, Critical, Explain,
        "{channel} does not take the lower quantity of {product} for now, and may sell units that are gone.",
        "Check the listing in the shop. It is tried again automatically.";
    LoweringIgnored = lowering_ignored(channel, product, quantity, shown): Refused, Critical, Explain,
        "{channel} was sent the quantity {quantity} for {product} minutes ago, and last showed {shown}.",
        "Set the quantity in the shop, and check the listing there for errors.";
    PushUnconfirmed = push_unconfirmed(channel, product, quantity, shown): ShopWarning, Warning, Explain,
        "{channel} was sent the quantity {quantity} for {product}, and last showed {shown}.",
        "The shop may still apply it. If this lasts, check the listing there for errors.";
    PushDeferred = push_deferred(channel, product): ShopWarning, Warning, Explain,
        "{channel} does not take the quantity of {product} for now.",
        "It is tried again automatically.";
    MorePushesDeferred = more_pushes_deferred(channel, listings): ShopWarning, Warning, OpenChannel,
        "{channel} does not take the quantities of {listings:further listing} for now.",
        "They are tried again automatically.";
    ListingsUnlinked = listings_unlinked(channel, listings, products): Unlinked, Warning, LinkListings,
        "{channel} has {listings:listing} without a link to a SKU<: {products}>.",
        "Until a listing is linked, it is not updated, and its sales may wait or be recorded under another SKU. A link in doubt counts here until you confirm it.";
    ListingsUncounted = listings_uncounted(channel, listings): Uncounted, Warning, Count,
        "{channel} has {listings:listing} whose stock was never counted.",
        "Count the stock, or import it. Until then, the shop keeps its own quantity.";
    BackordersUndecided = backorders_undecided(channel, listings, more, products): Backorders, Warning, DecideBackorders,
        "{channel} keeps selling {listings:listing}< {more}> at a quantity of 0: {products}. Are these backorders intended?",
        "Answer for the whole shop, or for each listing. Unless you say no, their sales below 0 do not count as oversold.";
    BackordersUnintended = backorders_unintended(channel, listings, more, products, advice): Backorders, Critical, ListBackorders,
        "{channel} keeps selling {listings:listing}< {more}> at a quantity of 0, which is not intended: {products}.",
        "<{advice}. >Until then, no update stops their sales.";
    CatalogueReading = catalogue_reading(channel, listings): ShopWarning, Info, None,
        "The catalogue of {channel} is being read: {listings:listing} so far.", "";
    CatalogueUnsupported = catalogue_unsupported(channel): ShopWarning, Info, None,
        "{channel} offers no catalogue.", "";
    CatalogueFailing = catalogue_failing(channel, advice): ShopWarning, Warning, OpenChannel,
        "The catalogue of {channel} cannot be read.",
        "<{advice}. >Until it is read, new listings may not be linked.";
    ManagedStockFailing = managed_stock_failing(channel, advice): ShopWarning, Warning, OpenChannel,
        "Some or all of the stock that {channel} or its fulfilment service keeps for you cannot be read.",
        "<{advice}. >After an hour without new quantities, no other shop offers that stock.";
    ProductPollsFailing = product_polls_failing(channel, advice): ShopWarning, Warning, OpenChannel,
        "{channel} cannot be asked which products changed.",
        "<{advice}. >Until it responds, new listings may be linked late.";
    CataloguePartial = catalogue_partial(channel): ShopWarning, Warning, OpenChannel,
        "A part of the catalogue of {channel} cannot be read, so its new listings are not linked. The rest was read.",
        "It is tried again by itself. If this lasts, check that part in the shop, or leave it out of the shop's connection.";
    CatalogueRowsUnreadable = catalogue_rows_unreadable(channel, rows): ShopWarning, Warning, OpenChannel,
        "{rows:row} in the catalogue of {channel} cannot be read, so their listings are not linked.",
        "Check these listings in the shop.";

    // An ERP
    ErpPushed = erp_pushed(channel): ShopWarning, Info, None,
        "Updates change the inventory records of {channel}: shipments and receipts that it does not know become inventory adjustments \
         there.", "";
    ErpCompared = erp_compared(channel): ShopWarning, Info, None,
        "{channel} is the master of its stock. It gets no quantities, and the stock here follows it.", "";
    ErpDelivers = erp_delivers(channel): ShopWarning, Info, None,
        "The orders of the other shops become delivery orders in {channel}, and the stock here follows it.", "";
    ErpReplaced = erp_replaced(channel, levels): ShopWarning, Info, ListDrifts,
        "{channel} has replaced the quantity of {levels:stock level}, or differs from it. The list of differences has each.", "";
    ErpLacksShipments = erp_lacks_shipments(channel): Difference, Warning, ListDifferences,
        "{channel} still has units that shops shipped more than a day ago. They stay deducted here.",
        "Record the shipments or count the products in {channel}. If its quantities are right, accept them.";
    ErpRestored = erp_restored(channel): ShopDown, Critical, Resync,
        "{channel} has lost records, as after a restore from a backup. Its sales and stock are no longer read, and it gets no \
         delivery orders.",
        "Enter its lost receipts and sales again, then resynchronise: its quantities replace the stock here. If it was not \
         restored, check the companies of its user.";
    ErpStockVanished = erp_stock_vanished(channel, products): ShopWarning, Warning, OpenChannel,
        "{channel} no longer shows the stock of {products:product}, and no stock move explains that. The stock here is kept.",
        "Check the permissions and the companies of its user.",
        "If the stock is really gone, run `stockraft channel count CHANNEL`.";
    ErpResyncing = erp_resyncing(channel): ShopWarning, Info, None,
        "{channel} is being resynchronised. Its changes are read after that.", "";
    ErpLocations = erp_locations(channel, locations): ShopWarning, Info, None,
        "Locations of {channel}: {locations}", "";
    DeliveriesWaiting = deliveries_waiting(channel, orders, first): ErpDelivery, Info, ListDeliveries,
        "In {channel}, the delivery orders of {orders:order} wait for a person<, such as {first}>.", "";
    DeliveriesLate = deliveries_late(channel): ShopWarning, Warning, OpenChannel,
        "Delivery orders in {channel} are late.",
        "They are tried again automatically. Check the load and the error log of its server.";
    DeliveriesWhilePushed = deliveries_while_pushed(channel): ShopWarning, Warning, StopPushes,
        "No delivery orders are created in {channel} while it gets quantities, because each shipment would count twice there.",
        "Stop sending it quantities.";
    DeliveriesInShadow = deliveries_in_shadow(channel): ShopWarning, Warning, GoLive,
        "No delivery orders are created in {channel} while it is only watched.",
        "Go live.";
    TillsUnreadable = tills_unreadable(channel): ShopWarning, Warning, OpenChannel,
        "The Point of Sale orders of {channel} cannot be read, so sold units stay on sale until the session closes.",
        "Give its user the permission Point of Sale / User.";
    KitsUnreadable = kits_unreadable(channel): ShopWarning, Warning, OpenChannel,
        "The bills of materials of {channel} cannot be read.",
        "Check the permissions of its user.";
    KitsDiffer = kits_differ(channel, kits): ShopWarning, Warning, OpenChannel,
        "{channel} and the stock here disagree about {kits:bundle}, so sales in other shops may take the wrong stock.",
        "Fix the bills of materials there. Or set their components here, and dismiss this.";

    // The findings of audits
    QuantityTooHigh = quantity_too_high(channel, product, listing, found, expected, cause, advice): WrongQuantity, Critical, Explain,
        "{channel} offers {found} of {product}, and should offer only {expected}.",
        "{advice}";
    QuantityTooLow = quantity_too_low(channel, product, listing, found, expected, cause, advice): WrongQuantity, Warning, Explain,
        "{channel} offers only {found} of {product}, and should offer {expected}.",
        "{advice}";
    QuantityNotUpdated = quantity_not_updated(channel, product, listing, found, expected, cause, advice): WrongQuantity, Warning, Explain,
        "{channel} offers {found} of {product}. By the stock here it would offer {expected}.",
        "{advice}";
    QuantityAwaitsOrder = quantity_awaits_order(channel, product, listing, found, expected, cause): WrongQuantity, Info, Explain,
        "{channel} offers {found} of {product} instead of {expected}, because a shop shows a change without an order yet.",
        "It is corrected automatically once that shop has listed its orders.";
    QuantityUnreadable = quantity_unreadable(channel, product, listing): WrongQuantity, Warning, Explain,
        "{channel} returns no quantity for {product}, so it cannot be verified.",
        "Check the listing in the shop, and its link.";
    ListingBlocked = listing_blocked(channel, product, listing, expected): WrongQuantity, Warning, OpenSku,
        "Customers cannot buy {product} at {channel}, although it should offer {expected}.",
        "Open the listing in the shop. If it is marked as out of stock, save it again. If it is blocked, fix the errors shown there. If its location takes no online orders, allow them, or set “Sells online” to false under “More” in the shop's connection.",
        "The setting is `api.sells_online`.";
    ListingUnknown = listing_unknown(channel, product, listing): Uncontrolled, Critical, LinkListings,
        "{channel} sells< {product} in> a listing that was not known here<: {listing}>.",
        "Link the listing, or end it in the shop.";
    ListingUnlinked = listing_unlinked(channel, product, listing): Uncontrolled, Warning, LinkListings,
        "{channel} sells< {product} in> a listing that gets no quantity<: {listing}>.",
        "Link the listing, or end it in the shop. If it has stock of its own, dismiss the alert.";
    ListingUntracked = listing_untracked(channel, product, listing): Uncontrolled, Warning, LinkListings,
        "{channel} sells {product} without tracking its stock, so it never sells out.",
        "Switch on stock tracking for the listing in the shop.";
    ListingOtherSku = listing_other_sku(channel, product, listing): Uncontrolled, Warning, LinkListings,
        "At {channel}, the listing< {listing}> that gets the quantity of {product} names another SKU.",
        "Link it to the right SKU.";
    ListingOtherLocation = listing_other_location(channel, product, listing): Uncontrolled, Warning, OpenSku,
        "{channel} also stocks {product} at a location where it gets no quantity.",
        "Add a listing for that location to the SKU, or stop stocking it there.";
    ListingSellsAtZero = listing_sells_at_zero(channel, product, listing): Uncontrolled, Warning, ListBackorders,
        "{channel} keeps selling {product} at 0.",
        "Switch off its backorders in the shop, or say that they are intended.";
    OrderMissing = order_missing(channel, number, product): Mismatch, Critical, Audit,
        "{channel} lists order {number}< of {product}>, which was not recorded here.",
        "Look for it among the messages that could not be recorded, or adjust the stock for it.";
    OrderDiffers = order_differs(channel, number, product, found, expected): Mismatch, Warning, OpenOrder,
        "{channel} lists order {number} with other units< of {product}> than were recorded here: {found} open there, {expected} here.",
        "Compare the order with the shop. Save it again there, or say here how it ended.";
    HoldDiffers = hold_differs(channel, number, product, found, expected): Mismatch, Warning, OpenSku,
        "{channel} holds {found:unit} of {product} for order {number} until it is paid. The other shops are lowered by {expected}.",
        "Save the order again in the shop. The difference also ends when the hold expires.";
    SharesDiffer = shares_differ(product, found, expected): Mismatch, Warning, OpenSku,
        "The shops' shares of {product} do not match its stock: they add up to {found:unit}, with {expected} to share.",
        "Switch the product to shared stock until this ends, and report it as a bug.";
    CommittedDiffers = committed_differs(product, location, found, expected): Mismatch, Warning, OpenSku,
        "{product} has {found:unit} committed at {location}, and its open orders have {expected}.",
        "If an order was shipped or cancelled by hand, close it without changing any quantity. Otherwise record a sale or a \
         cancellation of the difference.";
    FreeDiffers = free_differs(product, location, found, expected): Mismatch, Warning, OpenSku,
        "The ERP has {found:unit} of {product} free at {location}, and the known orders leave {expected}. The difference is off sale.",
        "Look at the product's reservations in the ERP. Cancel those of orders that have ended, and retry orders that failed here.";
    MasterDiffers = master_differs(master, product, location, found, expected, cause, advice): Mismatch, Warning, OpenSku,
        "{product} has {found} on hand at {location}, but {expected} according to {master}.",
        "{advice}";
    NegativeOnHand = negative_on_hand(product, location, found): Mismatch, Warning, OpenSku,
        "{product} has {found} on hand at {location}: more was shipped than was there.",
        "Count it, or record the missing receipt.";

    // Audits that verify too little
    AuditOverdue = audit_overdue(channel): Audit, Warning, Audit,
        "The audit< of {channel}> is overdue, so wrong quantities may go unnoticed.",
        "Check that the shop's home server runs and has its settings, and that its rate limit leaves calls.";
    AuditLacksOrders = audit_lacks_orders(channel): Audit, Warning, Audit,
        "The audit of {channel} is incomplete: its orders could not be read.",
        "Check that the shop is up. It is tried again automatically.";
    AuditAwaitsOrders = audit_awaits_orders(channel): Audit, Warning, OpenChannel,
        "The audit of {channel} verifies nothing, because new orders cannot be read or recorded.",
        "Fix the problem of the shop or the server that is listed under Needs attention.";
    AuditAwaitsMaster = audit_awaits_master(master, cause, advice): Audit, Warning, Audit,
        "The audit cannot verify the stock that {master} reports.",
        "{advice}";
    AuditLacksList = audit_lacks_list(channel): Audit, Warning, Audit,
        "The audit of {channel} is incomplete: its list of listings could not be read in full.",
        "Check that the shop is up, and allows its products to be read. It is tried again automatically.";
    AuditLacksQuantities = audit_lacks_quantities(channel): Audit, Warning, Audit,
        "The audit of {channel} is incomplete: some quantities could not be read.",
        "Check that the shop is up. It is tried again automatically.";
    AuditListShort = audit_list_short(channel, listings): Audit, Warning, Audit,
        "The audit of {channel} is incomplete: its list leaves out {listings:listing} on sale, and may lack new ones too.",
        "Check the paging of its API, and any cache in front of it.";
    AuditListOutdated = audit_list_outdated(channel): Audit, Warning, Audit,
        "The audit of {channel} is incomplete: its list is out of date, and may lack new listings.",
        "Exclude the shop's API from any cache.";
    AuditLimited = audit_limited(channel): Audit, Warning, OpenChannel,
        "The audit of {channel} is incomplete: today's rate limit leaves it no calls.",
        "Raise its daily rate limit if the shop allows more, or wait for the next day.";
    AuditOverflow = audit_overflow(channel, findings): Audit, Warning, Audit,
        "The audit< of {channel}> is incomplete: it had no room for {findings:further finding}.",
        "Fix the listed findings, and audit again.";
}
