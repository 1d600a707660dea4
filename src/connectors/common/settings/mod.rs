//! The settings of a channel, as a config file or the cluster has them, and the checks that all kinds share.
//!
//! | modules | hold |
//! | --- | --- |
//! | `channel`, `api`, `verify`, `sources` | the keys of a `[[channel]]`: its API, how it signs, its queues and polls |
//! | `flat`, `tokens` | a channel that the cluster keeps: its keys as texts, and its tokens that change |
//! | `secret`, `hidden`, `values`, `url` | secrets; their removal from foreign text; durations; rules for URLs |
//! | `messages` | the wording of errors |

mod api;
mod channel;
mod flat;
mod hidden;
mod messages;
mod secret;
mod sources;
mod tokens;
mod url;
mod values;
mod verify;

pub use api::ApiConfig;
pub use channel::{
    CHANNEL_NAME_RULE, CallLimits, ChannelConfig, Meaning, check_channels, is_channel_name,
};
pub use flat::ChannelSettings;
pub use hidden::{Credential, without_secrets};
pub use messages::{missing_key, nearest, reword};
pub use secret::{Secret, is_private_file, named_secret, named_text};
pub use sources::{PollConfig, SnsConfig, Sqs};
pub use tokens::{IssuedTokens, Stored, TokenStore};
pub use url::{
    allow_plain_http, canonical_url, check_base_url, is_domain, is_host, is_loopback,
    is_on_loopback, with_plain_http,
};
pub use values::{Day, Millis};
pub use verify::Verify;
