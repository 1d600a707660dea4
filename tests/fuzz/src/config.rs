//! A node's configuration file. Any text is either accepted, or has faults that are each reported with their line.
//! The cluster must accept every configuration that the node accepts.

use std::path::Path;

use config::Config;
use connectors::connect::consent_page;
use connectors::settings::ChannelSettings;
use state::command::Command;
use state::command::reply::Reply;
use state::{Stamp, State};

pub(crate) fn any(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    // Secrets may be read from files, but files such as `/dev/zero` never end.
    if text.contains("/dev") || text.contains("/proc") {
        return;
    }
    connected(text);
    stored(text);
    let config = match Config::parse(text, Path::new("stockraft.toml")) {
        Ok(config) => config,
        Err(faults) => {
            return assert!(!faults.to_string().is_empty(), "nothing is said to be wrong");
        }
    };
    for channel in &config.channels {
        let _ = (channel.target(), channel.source());
    }
    let _ = config.notes();
    let seed = Command::Seed {
        channels: config.definitions(),
        policies: config.policies.iter().map(Into::into).collect(),
        locations: config.ledger.locations.clone(),
    };
    let (reply, _) = State::current().apply(Stamp { index: 1, now: 1_795_186_800_000 }, seed);
    assert!(!matches!(reply, Reply::Rejected(_)), "the cluster refuses what was read: {reply:?}");
}

/// Takes each line as a setting of a connected channel.
fn connected(text: &str) {
    let settings: ChannelSettings = text.lines().filter_map(|line| line.split_once('=')).collect();
    for &kind in connectors::KINDS {
        match settings.channel("shop", kind) {
            Ok(channel) => drop((channel.target(), channel.source())),
            Err(faults) => {
                assert!(!faults.concat().trim().is_empty(), "nothing is said to be wrong");
            }
        }
        let _ = consent_page(kind, &settings, "a", "https://hooks.example");
    }
}

/// Reads the lines `KEY = VALUE` as each setting that the cluster keeps.
fn stored(text: &str) {
    let bare = "node = { id = 1, region = 'eu', data_dir = 'data' }";
    let mut config = Config::parse(bare, Path::new("stockraft.toml")).expect("it is valid");
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    let values = pairs.map(|(key, value)| (key.trim().into(), value.trim().into())).collect();
    for name in ["mail", "backup", "chat.team", "endpoint.erp", "token.erp"] {
        let is_used = config.put_stored(name, &values).is_ok();
        assert_eq!(is_used, config.stored.used.contains(name));
        assert!(config.file_settings().is_empty(), "a refused setting is in use");
    }
}
