//! Going live: the shop's listings before and after, and the button.

use askama::Template;
use serde::Deserialize;

use super::{named, page_of};
use crate::filters;
use crate::reply::{self, Done, Outcome};
use crate::views::changes;
use crate::visit::Visit;
use client::calls;
use schema::changes::DryRun;
use schema::channels::ChannelDetails;
use schema::manage::{LiveChannel, LivePreview};

#[derive(Template)]
#[template(path = "channels/live.html")]
struct LivePage<'a> {
    visit: &'a Visit,
    shop: ChannelDetails,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    reply::page("Go live", &LivePage { visit, shop: named(visit).await? })
}

#[derive(Deserialize)]
struct GoingLive {
    channel: String,
    /// False for the preview.
    #[serde(default)]
    live: bool,
    /// True if the shop gets a share of split stock first.
    #[serde(default)]
    share: bool,
}

#[derive(Template)]
#[template(path = "channels/live_preview.html")]
struct LivePart {
    preview: LivePreview,
}

pub(super) async fn live(visit: &Visit) -> Outcome {
    let GoingLive { channel, live, share } = visit.input()?;
    if share {
        visit.call(calls::give_channel_share(&channel)).await?;
    }
    let call = calls::make_channel_live(&channel).query(&DryRun { dry_run: !live });
    let LiveChannel { change, preview, channel: shop } = visit.fetch(call).await?;
    if !live && let Some(preview) = preview {
        return reply::parts(&LivePart { preview });
    }
    let effect = if shop.definition.pushes {
        "from now on its quantities are updated"
    } else if super::gets_orders(&shop) {
        "from now on it gets delivery orders"
    } else {
        "it is read, and gets no quantities"
    };
    let done = Done::new(format!("{channel} is live: {effect}."));
    Ok(changes::undoable(done, change).then(page_of("channel", &channel)).into())
}
