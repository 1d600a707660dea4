//! The credentials of connected channels and feeds, and the cluster's settings. The state has them sealed, and each node opens them with the cluster's key.
//!
//! | module | holds |
//! | --- | --- |
//! | `keys` | the key and its file |
//! | `tokens` | refresh tokens that change at each use |

mod keys;
mod tokens;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use cluster::codec;
use config::ChannelConfig;
use config::stored::SettingValues;
use connectors::ChannelKind;
use connectors::settings::{ChannelSettings, TokenStore};
use parking_lot::Mutex;
use state::changes::FeedSource;
use state::channel::connections::{Sealed, SealedSettings};
use state::machine::trust::TrustEvent;
use state::{Data, Key};

use crate::replica::cluster_view::{ClusterMember, ClusterView as _};
pub use keys::ClusterKeys;
use tokens::StoredTokens;
use types::errors;

/// Seals and opens credentials. Cheap to clone.
#[derive(Clone)]
pub struct Vault {
    pub keys: Arc<ClusterKeys>,
    member: ClusterMember,
    tokens: Arc<Mutex<Vec<Weak<StoredTokens>>>>,
}

/// The message for a channel whose credentials cannot be decrypted.
#[must_use]
pub fn locked(channel: &str) -> String {
    errors::credentials_key_missing(channel)
}

/// The hash by which the state knows a channel's refresh token.
#[must_use]
pub fn refresh_token(settings: &ChannelSettings) -> Option<Key> {
    settings.get("api.refresh_token").map(|token| connectors::key(token.as_bytes()))
}

/// Binds credentials to their channel and its addresses.
fn context(channel: &str, open: &BTreeMap<String, String>) -> Vec<u8> {
    serde_json::to_vec(&(channel, open)).unwrap_or_default()
}

fn feed_context(feed: &str) -> Vec<u8> {
    format!("feed {feed}").into()
}

fn setting_context(name: &str) -> Vec<u8> {
    format!("setting {name}").into()
}

fn totp_context(person: &str) -> Vec<u8> {
    format!("totp {person}").into()
}

fn sealing_key(member: &ClusterMember) -> Option<u64> {
    member.read_state(|state| state.data().trust.sealing_key)
}

/// All sealed bytes of a state, each after its context.
pub fn all_sealed(data: &Data) -> impl Iterator<Item = (Vec<u8>, &Sealed)> {
    let all = &data.connections;
    let existing = all.by_channel.iter().map(|(name, connection)| (name, &connection.settings));
    let drafts = all.drafts.iter().map(|(name, draft)| (name, &draft.settings));
    let settings = existing
        .chain(drafts)
        .map(|(name, settings)| (context(name, &settings.open), &settings.credentials));
    let tokens = all.tokens.iter().map(|((_, given), tokens)| (given.to_vec(), tokens));
    let urls = data.changes.feeds().iter().filter_map(|(name, feed)| match &feed.settings.source {
        FeedSource::SealedUrl { url, .. } => Some((feed_context(name), url)),
        FeedSource::Upload(_) | FeedSource::Url(_) => None,
    });
    let stored = data.settings.iter().map(|(name, values)| (setting_context(name), values));
    let factors = data.people.all().filter_map(|person| {
        Some((totp_context(&person.name), &person.second_factor.as_ref()?.secret))
    });
    settings.chain(tokens).chain(urls).chain(stored).chain(factors)
}

impl Vault {
    #[must_use]
    pub fn new(keys: Arc<ClusterKeys>, member: ClusterMember) -> Self {
        Self { keys, member, tokens: Arc::default() }
    }

    /// Gives this node's keys to the members, and takes theirs. Returns true if a majority of the voters has them now.
    pub async fn exchange_keys(&self) -> bool {
        let status = self.member.status();
        let mut holders = vec![status.id];
        for (id, theirs) in self.member.raft.exchange_keys(self.keys.export().into_bytes()).await {
            match self.keys.import(&String::from_utf8_lossy(&theirs)) {
                Ok(()) => holders.push(id),
                Err(error) => tracing::warn!(%error, "the key of node {id} cannot be kept"),
            }
        }
        let voters = || status.members.iter().filter(|peer| peer.voter);
        2 * voters().filter(|status| holders.contains(&status.member.id)).count() > voters().count()
    }

    /// Makes sure that the cluster has a key, which outlives this node. Call it before [`seal`](Self::seal).
    pub async fn prepare(&self) -> Result<(), String> {
        self.exchange_keys().await;
        self.keys
            .make_first()
            .map_err(|error| format!("the cluster's key cannot be kept: {error}"))?;
        let is_shared = self.exchange_keys().await;
        is_shared
            .then_some(())
            .ok_or_else(|| "no majority of the nodes has taken the cluster's key".into())
    }

    /// Seals the credentials among some settings; `None` without a key.
    #[must_use]
    pub fn seal(&self, channel: &str, settings: &ChannelSettings) -> Option<SealedSettings> {
        let (credentials, open): (BTreeMap<_, _>, _) = settings
            .values
            .clone()
            .into_iter()
            .partition(|(key, _)| ChannelSettings::is_credential(key));
        let sealed = self.keys.seal(
            sealing_key(&self.member),
            &context(channel, &open),
            codec::encode(&credentials),
        )?;
        Some(SealedSettings {
            open,
            credential_keys: credentials.into_keys().collect(),
            credentials: sealed,
        })
    }

    /// The settings with their credentials; `None` if this node lacks the key.
    #[must_use]
    pub fn open(&self, channel: &str, sealed: &SealedSettings) -> Option<ChannelSettings> {
        let bytes = self.keys.unseal(&context(channel, &sealed.open), &sealed.credentials)?;
        let credentials: BTreeMap<String, String> = codec::decode(&bytes).ok()?;
        Some(
            self.with_tokens(channel, credentials.into_iter().chain(sealed.open.clone()).collect()),
        )
    }

    /// The event that moves one value from a former key to the sealing key; `None` if this node can move none.
    pub(crate) fn next_resealed(&self) -> Option<TrustEvent> {
        let key = sealing_key(&self.member).filter(|key| self.keys.has(*key))?;
        self.member.read_state(|state| {
            all_sealed(state.data()).filter(|(_, old)| old.key != key).find_map(|(context, old)| {
                let new = self.keys.seal(Some(key), &context, self.keys.unseal(&context, old)?)?;
                Some(TrustEvent::Resealed { old: old.clone(), new })
            })
        })
    }

    /// Seals a setting; `None` without a key.
    #[must_use]
    pub fn seal_setting(&self, name: &str, values: &SettingValues) -> Option<Sealed> {
        self.keys.seal(sealing_key(&self.member), &setting_context(name), codec::encode(values))
    }

    /// The cluster's settings. Their values are `None` if this node lacks the key.
    #[must_use]
    pub fn settings(&self) -> BTreeMap<String, Option<SettingValues>> {
        let all = self.member.read_outline(|data| data.settings.clone());
        all.into_iter()
            .map(|(name, sealed)| (name.clone(), self.open_setting(&name, &sealed)))
            .collect()
    }

    /// The values of a setting; `None` if this node lacks the key.
    #[must_use]
    pub fn open_setting(&self, name: &str, sealed: &Sealed) -> Option<SettingValues> {
        codec::decode(&self.keys.unseal(&setting_context(name), sealed)?).ok()
    }

    /// Seals the secret of a person's authenticator app; `None` without a key.
    #[must_use]
    pub fn seal_totp(&self, person: &str, secret: &str) -> Option<Sealed> {
        self.keys.seal(sealing_key(&self.member), &totp_context(person), secret.into())
    }

    /// The secret of a person's authenticator app; `None` if this node lacks the key.
    #[must_use]
    pub fn open_totp(&self, person: &str, sealed: &Sealed) -> Option<String> {
        String::from_utf8(self.keys.unseal(&totp_context(person), sealed)?).ok()
    }

    /// Seals the URL of a feed; `None` without a key.
    #[must_use]
    pub fn seal_feed_url(&self, feed: &str, url: &str) -> Option<Sealed> {
        self.keys.seal(sealing_key(&self.member), &feed_context(feed), url.into())
    }

    /// The URL of a feed; `None` if this node lacks the key.
    #[must_use]
    pub fn open_feed_url(&self, feed: &str, sealed: &Sealed) -> Option<String> {
        String::from_utf8(self.keys.unseal(&feed_context(feed), sealed)?).ok()
    }

    /// Adds the store for the tokens that replace the refresh token. All clients of the channel share it.
    #[must_use]
    pub fn with_tokens(&self, channel: &str, settings: ChannelSettings) -> ChannelSettings {
        let store = |given| -> Arc<dyn TokenStore> {
            let (mut all, id) = (self.tokens.lock(), (channel.into(), given));
            all.retain(|store| store.strong_count() > 0);
            all.iter().filter_map(Weak::upgrade).find(|store| store.id == id).unwrap_or_else(|| {
                let new =
                    Arc::new(StoredTokens::new(id, Arc::clone(&self.keys), self.member.clone()));
                all.push(Arc::downgrade(&new));
                new
            })
        };
        ChannelSettings { tokens: refresh_token(&settings).map(store), ..settings }
    }

    /// The config of a connected channel. The error is for people.
    pub fn channel(&self, name: &str) -> Result<ChannelConfig, String> {
        let stored = self.member.read_outline(|data| {
            let connection = data.connections.by_channel.get(name)?;
            Some((
                ChannelKind::named(&data.channels.get(name)?.definition.kind)?,
                connection.clone(),
            ))
        });
        let (kind, connection) = stored.ok_or("it is not connected")?;
        let settings = self.open(name, &connection.settings).ok_or_else(|| locked(name))?;
        let channel = settings.channel(name, kind).map_err(|errors| errors.join("; "))?;
        Ok(ChannelConfig { connection_version: connection.version, ..channel })
    }
}
