//! Seals the URLs of feeds with the cluster's key. The whole URL is sealed, since its path or query may hold a token.

use cluster::Role;
use state::changes::{FeedEvent, FeedSource};

use super::commit_event;
use context::{AdminApi, Problem};

/// The URL without its secret parts; `None` for a feed that uploads.
pub(super) fn shown(source: &FeedSource) -> Option<String> {
    match source {
        FeedSource::Upload(_) => None,
        FeedSource::Url(url) => Some(outbound::feed::shown(url)),
        FeedSource::SealedUrl { shown, .. } => Some(shown.clone()),
    }
}

/// The sealed source for a URL.
pub(super) async fn seal(admin: &AdminApi, feed: &str, url: &str) -> Result<FeedSource, Problem> {
    admin.vault.prepare().await.map_err(Problem::not_begun)?;
    let sealed = admin.vault.seal_feed_url(feed, url);
    let sealed = sealed.ok_or_else(|| Problem::internal("the URL cannot be encrypted".into()))?;
    Ok(FeedSource::SealedUrl { shown: outbound::feed::shown(url), url: sealed })
}

/// The whole URL. The error is for people.
pub(super) async fn open(
    admin: &AdminApi,
    feed: &str,
    source: &FeedSource,
) -> Result<String, String> {
    match source {
        FeedSource::Upload(_) => Err("it has no URL".into()),
        FeedSource::Url(url) => Ok(url.clone()),
        FeedSource::SealedUrl { url, .. } => {
            if !admin.vault.keys.fits(url) {
                admin.vault.exchange_keys().await;
            }
            admin.vault.open_feed_url(feed, url).ok_or_else(|| {
                "no server has the key of its URL. Import the cluster key, or set the URL again"
                    .into()
            })
        }
    }
}

/// Seals the URLs that earlier releases stored, if this node leads. Fetches a missing key, which must outlive the nodes
/// that have it now.
pub(super) async fn upkeep(admin: &AdminApi) -> Result<(), Problem> {
    let feeds = admin.read().state().data().changes.feeds().clone();
    let mut lacks_key = false;
    for (name, feed) in feeds {
        match &feed.settings.source {
            FeedSource::Url(url) if admin.raft.status().role == Role::Leader => {
                let source = seal(admin, &name, url).await?;
                commit_event(admin, &name, FeedEvent::Seal(source)).await?;
            }
            FeedSource::SealedUrl { url, .. } => lacks_key |= !admin.vault.keys.fits(url),
            FeedSource::Url(_) | FeedSource::Upload(_) => {}
        }
    }
    if lacks_key {
        admin.vault.exchange_keys().await;
    }
    Ok(())
}
