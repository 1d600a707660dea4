//! Parsers of webhooks: any headers and any body, parsed twice.

use connectors::settings::ChannelConfig;
use connectors::{ChannelKind, generic, odoo};

use crate::sent::{Sent, stretched};
use crate::sound;

/// A channel with the settings that its parser needs.
#[must_use]
pub fn channel(kind: ChannelKind) -> ChannelConfig {
    let section = format!("name = 'shop'\nkind = '{kind}'");
    let mut channel: ChannelConfig = toml::from_str(&section).expect("no other key is required");
    channel.meaning.odoo = odoo_settings();
    channel
}

/// Parses the input twice as a webhook, and as a message if the kind has a queue. The results must be equal and valid.
pub(crate) fn any(channel: &ChannelConfig, input: &[u8]) {
    let (sent, mut channel) = (Sent::read(input), channel.clone());
    channel.meaning.generic = generic::parser::SenderSettings {
        ignore: sent.settings("ignore").into_iter().map(String::from).collect(),
        id_header: sent.setting("id_header").map(String::from),
    };
    let parse = || sent.parsed(|headers, body| connectors::parse(&channel, headers, body));
    let parsed = parse();
    assert_eq!(parsed, parse(), "the same bytes were read in two ways");
    sound::parsed(&parsed, sent.len());
    if let Some(parse) = channel.kind.webhooks.parse_queued {
        let message = stretched(input);
        let parsed = parse(&message);
        assert_eq!(parsed, parse(&message), "the same bytes were read in two ways");
        sound::parsed(&parsed, message.len());
    }
}

/// Settings with two locations of the ledger, one of which has two ids, and one location of customers.
pub(crate) fn odoo_settings() -> odoo::parser::MoveSettings {
    let locations = [(8, "main"), (9, "main"), (20, "berlin")];
    odoo::parser::MoveSettings {
        locations: locations.map(|(id, name)| (id, name.to_string())).into(),
        customers: [5].into(),
        mirrored: [("client_order_ref".to_string(), "SHOP-".to_string())].into(),
        polled: true,
        fetches: true,
        ..odoo::parser::MoveSettings::default()
    }
}
