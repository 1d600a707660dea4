//! The things that wait for a person, and the recipients of messages about them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::audits::Verification;
use crate::channels::ChannelDetails;
use crate::conditions::template::fill;
use crate::conditions::{Action, Code, Severity, short_id};
use crate::errors::CodedError;
use crate::{OpenEnum, named_enum};

/// How much of the list to return.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AttentionQuery {
    /// Items of each kind: 20 if not given, at most 500.
    pub limit: Option<usize>,
    /// Accepts a list that was made for another request, at most 2 seconds ago. Set it if you ask again and again.
    #[serde(default)]
    pub recent: bool,
    /// Lists only the items about this channel, its listings and its orders.
    pub channel: Option<String>,
}

/// Everything that waits for a person.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
pub struct AttentionList {
    /// The number of items that need a person: those that are neither hidden nor `info`.
    pub total: usize,
    /// Set if this node can record nothing, and its numbers may be old.
    pub alarm: Option<String>,
    /// The kinds that have items, the most urgent first.
    pub groups: Vec<AttentionGroup>,
    /// The newest oversells of the last seven days that are covered by now. They do not count as waiting.
    pub covered: Vec<AttentionItem>,
    /// The mail and the chats in this node's config.
    pub recipients: Vec<RecipientDetails>,
    /// Always false.
    pub awaits_upgrade: bool,
    /// All items that are snoozed or dismissed.
    #[serde(default)]
    pub hidden: Vec<AttentionItem>,
    /// Progress and explanations, which need nobody.
    #[serde(default)]
    pub notes: Vec<AttentionItem>,
    /// The number of conditions of each code that has any.
    #[serde(default)]
    pub counts: Vec<ConditionCount>,
    /// How many listings audits have verified.
    #[serde(default)]
    pub verification: Option<Verification>,
    /// The number of drifts in shops that wait for a decision, also those that are no item.
    #[serde(default)]
    pub open_drifts: usize,
    /// The five newest of them.
    #[serde(default)]
    pub newest_drifts: Vec<crate::channels::DriftDetails>,
    /// The items that the node handles. Only [`Self::by_fix`] fills it.
    #[serde(skip)]
    pub status: Vec<AttentionItem>,
}

impl AttentionList {
    /// The list as people see it: the groups have one item for each fix, with its parts inside.
    #[must_use]
    pub fn by_fix(mut self) -> Self {
        let mut parts = BTreeMap::<String, Vec<AttentionItem>>::new();
        for group in &mut self.groups {
            for item in std::mem::take(&mut group.items) {
                match item.part_of.clone() {
                    Some(id) => parts.entry(id).or_default().push(item),
                    None if item.severity == Severity::Info => self.status.push(item),
                    None => group.items.push(item),
                }
            }
        }
        self.groups.retain(|group| group.total > 0);
        let alerts = self.groups.iter_mut().flat_map(|group| &mut group.items);
        for item in alerts.chain(&mut self.hidden).chain(&mut self.status) {
            item.inside = parts.remove(&item.id).unwrap_or_default();
            if let Some(fault) = item.fault() {
                item.inside.retain(|part| part.code != fault);
                item.parts = item.parts.saturating_sub(1);
            }
        }
        self
    }

    /// The number of conditions in a group, whether or not they are folded.
    #[must_use]
    pub fn conditions_in(&self, group: &AttentionGroup) -> usize {
        let is_in = |code: Code| code != Code::ShopFailing && group.kind == code.spec().kind;
        let counts = self.counts.iter().filter(|count| {
            count.severity != Severity::Info && count.code.known().is_some_and(is_in)
        });
        counts.map(|count| count.total).sum()
    }

    /// The waiting items about a channel that are not among its own conditions, such as oversells and drifts.
    #[must_use]
    pub fn further_items(&self, channel: &ChannelDetails) -> Vec<AttentionItem> {
        let is_further = |item: &&AttentionItem| {
            item.channel.as_ref() == Some(&channel.name)
                && item.code != Code::ShopFailing
                && channel.conditions.iter().all(|own| own.code.name() != item.code.name())
        };
        self.groups.iter().flat_map(|group| &group.items).filter(is_further).cloned().collect()
    }

    /// The headline of an empty list. Only an audit can say that the shops match.
    #[must_use]
    pub fn all_clear(&self) -> Option<&'static str> {
        let is_verified = self
            .verification
            .as_ref()
            .is_some_and(|verification| verification.verified == verification.listings.max(1));
        let is_settled = self.hidden.is_empty() && self.status.is_empty() && self.open_drifts == 0;
        let words = if is_verified && is_settled {
            "The shops match your stock"
        } else {
            "Nothing needs attention"
        };
        (self.total == 0).then_some(words)
    }
}

/// The number of conditions of one code.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct ConditionCount {
    #[schema(value_type = String, example = "oversold")]
    pub code: OpenEnum<Code>,
    /// `critical`, `error`, `warning` or `info`.
    #[schema(value_type = String)]
    pub severity: OpenEnum<Severity>,
    /// Those that are not hidden.
    pub total: usize,
    pub hidden: usize,
}

/// The items of one kind.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct AttentionGroup {
    /// `no_majority`, `oversold`, `shop_down`, `credentials`, `not_updated`, `not_booked`, `refused`, `difference`,
    /// `feed_held`, `feed_failing`, `unfinished_change`, `open_order`, `erp_delivery`, `unlinked`, `uncounted`,
    /// `second_writer`, `watching`, `unsold_location`, `shop_warning`, `server`, `setup`, `table`, `backup`,
    /// `notification`, `topic`, `wrong_quantity`, `uncontrolled`, `mismatch`, `backorders`, `overdue` or `audit`.
    #[schema(value_type = String)]
    pub kind: OpenEnum<AttentionKind>,
    pub title: String,
    /// True if customers may buy units that are not there, or have done so.
    pub urgent: bool,
    /// The commands that look into these items, or fix them.
    pub command: String,
    /// The number of its items that need a person.
    pub total: usize,
    /// The first items. Those with the severity `info` come last: they are part of another item, or the node handles them.
    pub items: Vec<AttentionItem>,
}

/// One condition.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
pub struct AttentionItem {
    /// The same on each node, for as long as the item waits.
    pub id: String,
    /// The exact cause. Branch on this, and never on `text`.
    #[serde(default)]
    #[schema(value_type = String, example = "oversold")]
    pub code: OpenEnum<Code>,
    /// `critical`, `error`, `warning` or `info`.
    #[serde(default)]
    #[schema(value_type = String)]
    pub severity: OpenEnum<Severity>,
    /// The values in `text` and `cure`, by name.
    #[serde(default)]
    pub parameters: BTreeMap<String, String>,
    /// The step that fixes it, or looks into it.
    #[serde(default)]
    #[schema(value_type = String, example = "open_sku")]
    pub action: OpenEnum<Action>,
    /// Changes with the parameters.
    #[serde(default)]
    pub version: String,
    /// Set while it is snoozed or dismissed.
    pub hidden: Option<Hiding>,
    /// The problem, in a sentence.
    pub text: String,
    /// The reason, as a shop, a file or the node gave it.
    pub reason: Option<String>,
    /// The codes of `reason`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reason_codes: Vec<CodedError>,
    /// The next step.
    pub cure: String,
    /// The codes of `cure`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cure_codes: Vec<CodedError>,
    /// Null if the cluster does not know when it began.
    pub since: Option<String>,
    pub channel: Option<String>,
    pub sku: Option<String>,
    pub location: Option<String>,
    /// The channel's id of the order.
    pub order: Option<String>,
    pub feed: Option<String>,
    pub change: Option<u64>,
    /// The id of the drift.
    pub drift: Option<String>,
    /// The units that are missing, or by which a drift would change the stock.
    pub units: Option<i64>,
    /// The `id` of the item whose fix also ends this one. The severity is then `info`.
    pub part_of: Option<String>,
    /// The number of conditions that are part of this item.
    #[serde(default)]
    pub parts: usize,
    /// The first of them. Only [`AttentionList::by_fix`] fills it.
    #[serde(skip)]
    pub inside: Vec<Self>,
}

impl AttentionItem {
    /// For `shop_failing`, the code whose words it has.
    #[must_use]
    pub fn fault(&self) -> Option<Code> {
        OpenEnum::<Code>::from(self.parameters.get("fault")?.as_str()).known()
    }

    /// The sentences of up to `limit` parts, and the number of the others.
    #[must_use]
    pub fn part_lines(&self, limit: usize) -> Vec<String> {
        let mut lines: Vec<_> =
            self.inside.iter().take(limit).map(|part| part.text.clone()).collect();
        let more = self.parts.saturating_sub(lines.len());
        lines.extend((more > 0).then(|| format!("And {more} more.")));
        lines
    }

    fn filled(&self, template: &str, number: fn(&str) -> String) -> Option<String> {
        let shown = |name: &str| {
            let value = self.parameters.get(name)?;
            let is_id = matches!(name, "listing" | "place");
            Some(if is_id { short_id(value).to_owned() } else { value.clone() })
        };
        fill(template, &shown, number)
    }

    /// The fact in this release's words, or in the node's if the code is unknown. `number` formats counts.
    #[must_use]
    pub fn sentence(&self, number: fn(&str) -> String) -> String {
        let own = self.code.known().and_then(|code| self.filled(code.spec().text, number));
        own.unwrap_or_else(|| self.text.clone())
    }

    /// The fix, in the same way.
    #[must_use]
    pub fn next_step(&self) -> String {
        let own = self.code.known().and_then(|code| self.filled(code.spec().cure, str::to_owned));
        own.unwrap_or_else(|| self.cure.clone())
    }

    /// The command of its action, with its arguments quoted for a shell.
    #[must_use]
    pub fn command(&self) -> Option<String> {
        let argument = |name: &str| {
            let value = match name {
                "channel" => self.channel.clone(),
                "sku" => self.sku.clone(),
                "order" => self.order.clone(),
                "drift" => self.drift.clone(),
                "change" => self.change.map(|id| id.to_string()),
                _ => self.parameters.get(name).cloned(),
            }?;
            let is_plain = value.chars().all(|c| c.is_alphanumeric() || "-_./:".contains(c));
            Some(if is_plain { value } else { format!("'{}'", value.replace('\'', r"'\''")) })
        };
        let template = match self.action.known()? {
            Action::DecideDrift if self.parameters.contains_key("to_count") => {
                "drift reject {drift}"
            }
            action => action.command()?,
        };
        Some(format!("stockraft {}", fill(template, &argument, str::to_owned)?))
    }

    /// The fact with its reason.
    #[must_use]
    pub fn statement(&self) -> String {
        self.reason
            .iter()
            .fold(self.sentence(str::to_owned), |text, reason| format!("{text} Reason: {reason}"))
    }

    /// The fix with the commands and setting keys that an operator needs for it.
    fn operator_step(&self) -> String {
        let code = self.fault().or_else(|| self.code.known());
        let hint = code.map_or("", |code| code.spec().operator_hint);
        format!("{} {hint}", self.next_step()).trim_end().into()
    }

    /// The fix with its command.
    #[must_use]
    pub fn advice(&self) -> String {
        let advice = self
            .command()
            .iter()
            .fold(self.operator_step(), |fix, command| format!("{fix} See `{command}`."));
        advice.trim_start().into()
    }

    /// The whole item as a line in the status of its channel.
    #[must_use]
    pub fn note(&self) -> String {
        let advice =
            if self.action == Action::OpenChannel { self.operator_step() } else { self.advice() };
        let mut parts = vec![self.sentence(str::to_owned), advice];
        parts.extend(self.hidden.iter().map(|hiding| format!("{hiding}.")));
        parts.extend(self.reason.iter().map(|reason| format!("Reason: {reason}")));
        parts.retain(|part| !part.is_empty());
        parts.join(" ")
    }

    /// Returns true if it can be snoozed or dismissed. That needs a majority.
    #[must_use]
    pub fn may_hide(&self) -> bool {
        self.severity != Severity::Info && !self.is_of(AttentionKind::NoMajority)
    }

    /// Returns true if its code is known, and of this kind.
    #[must_use]
    pub fn is_of(&self, kind: AttentionKind) -> bool {
        self.code.known().is_some_and(|code| code.spec().kind == kind)
    }
}

/// How long an item is hidden.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct Hiding {
    /// The end of a snooze. Null if the item is dismissed until it changes.
    pub until: Option<String>,
}

impl std::fmt::Display for Hiding {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.until {
            Some(time) => write!(to, "Snoozed until {time}"),
            None => to.write_str("Dismissed until it changes"),
        }
    }
}

/// The item to snooze or to dismiss.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HideRequest {
    #[schema(example = "unlinked/shopify")]
    pub id: String,
    /// Snoozes it for this time, at most 90 days. Without it, the item is dismissed until its parameters change.
    #[schema(example = 86_400_000)]
    pub for_ms: Option<u64>,
    /// The `version` that you saw. An item with another one is not hidden.
    pub version: Option<String>,
}

/// The item to list again.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UnhideRequest {
    #[schema(example = "unlinked/shopify")]
    pub id: String,
}

/// The mail addresses of the config, or one of its chats.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct RecipientDetails {
    /// `mail`, or the name of the chat.
    pub name: String,
    /// The recipient in words.
    pub description: String,
    /// When it took its last message.
    pub sent: Option<String>,
    /// Why it did not take the last one.
    pub failure: Option<String>,
    /// The codes of `failure`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failure_codes: Vec<CodedError>,
}

/// The results of a test message.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct TestMessage {
    pub recipients: Vec<RecipientDetails>,
}

named_enum! {
    /// The most urgent first.
    AttentionKind {
        NoMajority = "no_majority", Oversold = "oversold", ShopDown = "shop_down",
        Credentials = "credentials", NotUpdated = "not_updated", NotBooked = "not_booked",
        Refused = "refused", WrongQuantity = "wrong_quantity", Uncontrolled = "uncontrolled",
        Mismatch = "mismatch", Difference = "difference", FeedHeld = "feed_held",
        FeedFailing = "feed_failing", UnfinishedChange = "unfinished_change", OpenOrder = "open_order",
        ErpDelivery = "erp_delivery", Unlinked = "unlinked", Uncounted = "uncounted",
        Backorders = "backorders", Overdue = "overdue",
        SecondWriter = "second_writer", Watching = "watching", UnsoldLocation = "unsold_location",
        ShopWarning = "shop_warning", Server = "server", Setup = "setup", Table = "table",
        Backup = "backup", Notification = "notification", Topic = "topic", Audit = "audit",
    }
}
