//! Stores the settings and the status of *feeds*: warehouses or suppliers that send stock files
//! repeatedly.
//!
//! The rows of a file are applied separately; this module records the outcome. A *held* file waits
//! for a person's decision. A supplier's feed is *outdated* when no file has confirmed its
//! quantities for too long, which takes its stock off sale. When that ends, a *walk* over all SKUs
//! recomputes what the channels show.

use alloc::string::String;
use alloc::sync::Arc;

use records::notices::NoticeEvent;

use super::Changes;
use crate::engine::{Engine, Work, shortened};
use crate::limits::FEEDS_MAX;
use crate::{Millis, Reply};

pub use records::changes::feeds::{
    FeedAttempts, FeedEvent, FeedSettings, FeedSource, HeldFile, HeldLevels, StockFeed,
};

impl Engine {
    pub(super) fn feed_event(&mut self, work: &mut Work, name: &str, event: FeedEvent) -> Reply {
        let was_outdated = self.data.changes.feeds.get(name).is_some_and(|feed| feed.is_outdated);
        let confirms = matches!(event, FeedEvent::Same | FeedEvent::Booked(_));
        let reply = self.change_feed(work, name.into(), event);
        if confirms {
            self.confirm_feed(name, work.stamp.now);
        }
        let is_outdated = self.data.changes.feeds.get(name).is_some_and(|feed| feed.is_outdated);
        if was_outdated && !is_outdated {
            self.walk(work);
        }
        reply
    }

    /// Ends the upload address of a feed. Its other settings and its status stay.
    pub(crate) fn revoke_upload_address(&mut self, name: &str) {
        if let Some(feed) = Arc::make_mut(&mut self.data.changes_mut().feeds).get_mut(name)
            && feed.settings.source.accepts_uploads()
        {
            feed.settings.source = FeedSource::REVOKED;
        }
    }

    fn confirm_feed(&mut self, name: &str, now: Millis) {
        // A repetition of a held or rejected file confirms nothing.
        if let Some(feed) = Arc::make_mut(&mut self.data.changes_mut().feeds).get_mut(name)
            && feed.digest.is_none()
        {
            (feed.confirmed, feed.is_outdated) = (now, false);
        }
    }

    fn change_feed(&mut self, work: &mut Work, name: String, event: FeedEvent) -> Reply {
        let (Changes { feeds, held: files, .. }, now) = (self.data.changes_mut(), work.stamp.now);
        let feeds = Arc::make_mut(feeds);
        if let FeedEvent::Put(settings) = event {
            if feeds.len() >= FEEDS_MAX && !feeds.contains_key(&name) {
                return Reply::Rejected(alloc::format!("a cluster has at most {FEEDS_MAX} feeds"));
            }
            let held = feeds.remove(&name).and_then(|feed| feed.held);
            let feed = StockFeed {
                settings,
                since: now,
                tried: None,
                digest: None,
                error: None,
                wrong_rows: None,
                held,
                attempts: None,
                confirmed: 0,
                is_outdated: false,
            };
            feeds.insert(name, feed);
            return Reply::Done;
        }
        let Some(feed) = feeds.get_mut(&name) else {
            return Reply::Rejected(alloc::format!("there is no feed {name:?}"));
        };
        let mut trouble = None;
        let open = feed.attempts;
        if !matches!(event, FeedEvent::Rejected | FeedEvent::Seal(_)) {
            feed.attempts = None;
        }
        match event {
            FeedEvent::Attempt(upload) => {
                let before = open.filter(|open| open.upload == upload).map_or(0, |open| open.count);
                feed.attempts =
                    Some(FeedAttempts { upload, count: before.saturating_add(1), began: now });
            }
            FeedEvent::Seal(source) => {
                if matches!(feed.settings.source, FeedSource::Url(_)) {
                    feed.settings.source = source;
                }
            }
            FeedEvent::Put(_) | FeedEvent::Same => (feed.tried, feed.error) = (Some(now), None),
            FeedEvent::Remove => drop(feeds.remove(&name)),
            FeedEvent::Rejected => feed.held = None,
            FeedEvent::Booked(wrong_rows) => {
                (feed.tried, feed.digest, feed.held, feed.error) = (Some(now), None, None, None);
                feed.wrong_rows = wrong_rows.map(shortened);
            }
            FeedEvent::Held { digest, held, file } => {
                trouble =
                    feed.held.is_none().then(|| alloc::format!("a file is held: {}", held.reason));
                (feed.tried, feed.digest, feed.error) = (Some(now), Some(digest), None);
                feed.held = Some(held);
                files.insert(name.as_str().into(), file);
            }
            FeedEvent::Failed(reason) => {
                let reason = shortened(reason);
                trouble = (feed.error.as_ref() != Some(&reason)).then(|| reason.clone());
                (feed.tried, feed.error) = (Some(now), Some(reason));
            }
        }
        if feeds.get(&name).is_none_or(|feed| feed.held.is_none()) {
            files.remove(name.as_str());
        }
        if let Some(reason) = trouble {
            work.notices.push((String::new(), NoticeEvent::Feed { feed: name, reason }));
        }
        Reply::Done
    }
}
