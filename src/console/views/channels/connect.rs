//! Connecting a shop: its kind, its credentials, the steps that the cluster does by itself, and the opening count.
//!
//! The cluster keeps the progress, so the page can be left and opened again at any time.

use askama::Template;
use serde::Deserialize;

use super::{kind_name, page_of};
use crate::filters::{self, sentence};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::views::{changes, files};
use crate::visit::Visit;
use client::calls;
use connectors::ChannelKind;
use connectors::kind::CheckoutSupport;
use schema::OpenEnum;
use schema::connect::{
    ChallengeDetails, ConnectRequest, ConnectStage, ConnectionDetails, ConsentPage, KindDetails,
    KindKey, OpeningChoice, OpeningDetails, OpeningSource, PastedConsent,
};
use schema::errors::{worded, worded_each};

/// Differences between the shop and the stock that are shown.
const DIFFERENCES: usize = 100;

/// The settings under "More" that each kind has, with their hints.
const COMMON_SETTINGS: [(&str, &str); 3] = [
    ("poll.every", "time between checks for orders, such as 5m"),
    ("poll.reach", "how far back the first poll reads, such as 60d"),
    ("failover_after", "downtime until webhooks move to another server, such as 1m; 0s is never"),
];
/// The settings under "More" that only some kinds have.
const KIND_SETTINGS: [(&str, &str); 7] = [
    ("api.location_id", "where quantities are set; those at a former location are set to 0"),
    ("api.sells_online", "false if that location is only for retail"),
    ("api.version", "empty for the default"),
    ("sites", "that also send its webhooks, separated by commas"),
    ("orders.hold", "as set in the shop, such as 60m"),
    ("orders.shipped", "custom order statuses, separated by commas"),
    ("orders.cancelled", "custom order statuses, separated by commas"),
];

/// A field under "More".
struct OptionalField {
    key: &'static str,
    label: &'static str,
    hint: &'static str,
}

#[derive(Deserialize)]
struct PageParams {
    kind: Option<String>,
    channel: Option<String>,
    /// True for the form of a channel that is connected.
    #[serde(default)]
    renew: bool,
}

#[derive(Template)]
#[template(path = "channels/kinds.html")]
struct KindsPage<'a> {
    visit: &'a Visit,
}

#[derive(Template)]
#[template(path = "channels/credentials.html")]
struct CredentialsPage {
    guide: KindDetails,
    channel: String,
    known: Option<ConnectionDetails>,
    locations: Vec<String>,
    /// None of them is chosen yet.
    chosen: &'static [String],
}

impl CredentialsPage {
    /// The value that a connected channel has. Credentials are never shown.
    fn value(&self, key: &str) -> &str {
        self.known.as_ref().and_then(|details| details.settings.get(key)).map_or("", String::as_str)
    }

    /// The public address of a connected channel, or this node's for a new one.
    fn public_url(&self) -> &str {
        match (&self.known, &self.guide.public_url) {
            (None, Some(own)) => own.as_str(),
            _ => self.value("webhook_url"),
        }
    }

    fn optional_fields(&self) -> Vec<OptionalField> {
        let kind = ChannelKind::named(self.guide.kind.as_str());
        let own = KIND_SETTINGS
            .into_iter()
            .filter(|(key, _)| kind.is_some_and(|kind| kind.settings.has_optional(key)));
        COMMON_SETTINGS
            .into_iter()
            .chain(own)
            .filter_map(|(key, hint)| {
                Some(OptionalField { key, label: schema::labels::label(key)?, hint })
            })
            .collect()
    }

    /// Returns true if the shop is connected, and can be recognised at a new address.
    fn can_move(&self) -> bool {
        let kind = ChannelKind::named(self.guide.kind.as_str());
        self.known.is_some() && kind.is_some_and(|kind| kind.checkout == CheckoutSupport::Plugin)
    }

    fn is_required(&self, key: &KindKey) -> bool {
        key.need == "needed" && self.known.is_none()
    }
}

#[derive(Template)]
#[template(path = "channels/progress.html")]
struct ProgressPage<'a> {
    visit: &'a Visit,
    channel: &'a str,
    connection: ConnectionDetails,
    /// The first step that is not done.
    current: Option<ConnectStage>,
    opening: Option<OpeningDetails>,
}

fn step_name(step: &OpenEnum<ConnectStage>) -> &str {
    match step.known() {
        Some(ConnectStage::Catalogue) => "Read its products",
        Some(ConnectStage::Orders) => "Take over its open orders",
        Some(ConnectStage::Webhooks) => "Subscribe to its sales",
        Some(ConnectStage::Quantities) => "Read its quantities",
        Some(ConnectStage::Opening) => "Choose the opening count",
        Some(ConnectStage::Live) => "Go live",
        None => step.name(),
    }
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let PageParams { kind, channel, renew } = visit.input()?;
    let Some(channel) = channel else {
        let Some(kind) = kind else { return reply::page("Connect a shop", &KindsPage { visit }) };
        let shops = super::all(visit).await?;
        let mut names =
            (1..shops.len() + 2).map(|n| if n == 1 { kind.clone() } else { format!("{kind}-{n}") });
        let free =
            names.find(|name| shops.iter().all(|shop| shop.name != *name)).unwrap_or_default();
        return credentials(visit, &kind, free, None).await;
    };
    let connection = visit.fetch(calls::get_connection(&channel)).await?;
    if renew {
        return credentials(visit, &connection.kind.clone(), channel, Some(connection)).await;
    }
    let current =
        connection.steps.iter().find(|step| !step.done).and_then(|step| step.step.known());
    let opening = if current == Some(ConnectStage::Opening) {
        Some(visit.fetch(calls::get_opening(&channel)).await?)
    } else {
        None
    };
    reply::page(
        "Connection",
        &ProgressPage { visit, channel: &channel, connection, current, opening },
    )
}

async fn credentials(
    visit: &Visit,
    kind: &str,
    channel: String,
    known: Option<ConnectionDetails>,
) -> Outcome {
    let guide = visit.fetch(calls::get_kind(kind)).await?;
    let locations = if super::is_erp(kind) {
        files::locations(visit).await?
    } else {
        files::sources(visit).await?
    };
    let page = CredentialsPage { guide, channel, known, locations, chosen: &[] };
    reply::page(format!("Connect {}", kind_name(kind)), &page)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ConnectForm {
    kind: String,
    channel: String,
    renew: bool,
    /// Further settings, with `key=value` in each line.
    more: String,
    /// `begin` or `end`, for the buttons of a consent; `challenge` for that of a challenge.
    consent: String,
    /// The address at which a consent has ended.
    pasted: Option<String>,
}

#[derive(Template)]
#[template(path = "channels/consent.html")]
struct ConsentPart {
    url: String,
    is_pasted: bool,
}

#[derive(Template)]
#[template(path = "channels/challenge.html")]
struct ChallengePart {
    details: ChallengeDetails,
}

impl ConnectForm {
    fn request(&self, visit: &Visit) -> Result<ConnectRequest, Rejection> {
        let fields = visit.fields.iter().filter(|(_, value)| !value.trim().is_empty());
        let settings = fields.filter_map(|(key, value)| {
            Some((key.strip_prefix("set.")?.into(), value.trim().into()))
        });
        let mut request = ConnectRequest {
            kind: Some(self.kind.clone()),
            settings: settings.collect(),
            linking: None,
        };
        // An optional field that had a value and is empty now returns to its default.
        for key in visit.values("was_set") {
            request.settings.entry(key).or_default();
        }
        let chosen = super::chosen(visit);
        request.settings.extend(chosen.first().map(|first| ("location".into(), first.clone())));
        request
            .settings
            .extend((chosen.len() > 1).then(|| ("sells_from".into(), chosen.join(","))));
        for (number, line) in
            (1..).zip(self.more.lines()).filter(|(_, line)| !line.trim().is_empty())
        {
            // The line may be a credential, so the message does not repeat it.
            let wrong =
                || Rejection::new(format!("Further settings, line {number}: write key=value."));
            let (key, value) = line.split_once('=').ok_or_else(wrong)?;
            request.settings.insert(key.trim().into(), value.trim().into());
        }
        Ok(request)
    }
}

pub(super) async fn connect(visit: &Visit) -> Outcome {
    let form: ConnectForm = visit.input()?;
    let (channel, request) = (form.channel.trim(), form.request(visit)?);
    // The API would replace the shop that has this name.
    if !form.renew && super::all(visit).await?.iter().any(|shop| shop.name == channel) {
        return Err(Rejection::new(format!(
            "A shop has the name {channel} already. Choose another name, or find it under “Shops”."
        )));
    }
    let guide = visit.fetch(calls::get_kind(&form.kind)).await?;
    // The API names a field by its key in a config file.
    let labelled = |mut rejection: Rejection| {
        for KindKey { key, label, .. } in &guide.keys {
            let missing = format!("{key} is missing");
            rejection.text = rejection
                .text
                .replace(&format!("{missing}: {label}"), &missing)
                .replace(key, &format!("“{label}”"));
        }
        rejection
    };
    if form.consent == "challenge" {
        let call = calls::begin_challenge(channel, &request);
        return reply::parts(&ChallengePart {
            details: visit.fetch(call).await.map_err(labelled)?,
        });
    } else if form.consent == "begin" {
        let ConsentPage { url } =
            visit.fetch(calls::begin_consent(channel, &request)).await.map_err(labelled)?;
        if !url.starts_with("https://") && !url.starts_with("http://") {
            return Err(Rejection::new("The address of the shop must begin with https://."));
        }
        return reply::parts(&ConsentPart {
            url,
            is_pasted: guide.consent.as_deref() == Some("pasted"),
        });
    } else if form.consent == "end" {
        let call = match form.pasted {
            Some(address) => calls::end_consent(channel, &PastedConsent { address }),
            None => calls::get_consent(channel),
        };
        if !visit.fetch(call).await?.granted {
            return Err(Rejection::new(
                "The shop has not sent its key yet. Agree on its page first, or type a key instead.",
            ));
        }
    }
    let connected = visit.fetch(calls::connect_channel(channel, &request)).await;
    let connected: ConnectionDetails = connected.map_err(labelled)?;
    let warnings = connected.checks.iter().filter_map(|check| {
        Some(format!(
            "{} {}",
            sentence(&worded(&check.what, &check.what_codes)),
            sentence(check.cure.as_ref()?)
        ))
    });
    let text: Vec<String> =
        std::iter::once(format!("{channel} has passed its checks.")).chain(warnings).collect();
    Ok(Done::new(text.join("\n")).then(page_of("connect", channel)).into())
}

#[derive(Deserialize)]
struct OpeningForm {
    channel: String,
    source: OpenEnum<OpeningSource>,
}

pub(super) async fn opening(visit: &Visit) -> Outcome {
    let OpeningForm { channel, source } = visit.input()?;
    let counted = visit.fetch(calls::choose_opening(&channel, &OpeningChoice { source })).await?;
    let effect = counted.change.and(counted.preview).map(|preview| sentence(&preview.summary));
    let text: Vec<String> = std::iter::once("The opening count is chosen.".into())
        .chain(effect)
        .chain(worded_each(&counted.faults, &counted.faults_codes))
        .collect();
    Ok(changes::undoable(Done::new(text.join("\n")), counted.change)
        .then(page_of("live", &channel))
        .into())
}
