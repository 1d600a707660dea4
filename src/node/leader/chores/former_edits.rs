//! Channels that had `edits = "overwrite"` in an earlier release, where that was the default.
//!
//! An upgrade gives them `ask`. It may depend only on the data, which do not say whether a config file named the mode. So it
//! marks these channels, and the leader puts `overwrite` back where its file names it. A person's choice removes the mark.

use std::collections::BTreeSet;

use state::{Command, Data};

use config::Config;
use types::channel::EditMode;

/// Gives the channels of an earlier release the default mode of this one.
pub(crate) fn ask_instead_of_overwrite(data: &mut Data) {
    for definition in data.channels.values_mut().map(|channel| &mut channel.definition) {
        if definition.edits == EditMode::Overwrite {
            definition.edits = EditMode::Ask;
            definition.was_overwriting = true;
        }
    }
}

/// The channels for which this node's file names `overwrite`.
pub(super) struct NamedInFile(BTreeSet<String>);

impl NamedInFile {
    pub(super) fn of(config: &Config) -> Self {
        let named = config
            .channels
            .iter()
            .filter(|channel| !channel.is_connected && channel.edits == EditMode::Overwrite);
        Self(named.map(|channel| channel.name.clone()).collect())
    }

    /// The command that puts `overwrite` back for the next marked channel.
    pub(super) fn next(&self, data: &Data) -> Option<Command> {
        self.0.iter().find_map(|name| {
            // A new definition would take a removal back.
            let channel = data.channels.get(name).filter(|channel| channel.leaving.is_none())?;
            let mut definition = channel.definition.clone();
            let is_marked = std::mem::take(&mut definition.was_overwriting);
            definition.edits = EditMode::Overwrite;
            is_marked.then(|| Command::PutChannel { name: name.clone(), definition })
        })
    }

    /// Records that the cluster has decided on a command. Repeating a refused one would starve the other chores.
    pub(super) fn record_decided(&mut self, command: &Command) {
        if let Command::PutChannel { name, .. } = command {
            self.0.remove(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use state::channel::{Channel, Definition};

    use super::*;

    // At each start of a leader, the file would take back a later choice of a person.
    #[test]
    fn the_file_counts_only_for_channels_that_an_upgrade_changed() {
        let mut data = Data::default();
        let modes = [("a", EditMode::Accept), ("b", EditMode::Ask), ("c", EditMode::Overwrite)];
        for (name, edits) in modes {
            let definition = Definition { edits, ..Definition::new("generic", "main") };
            data.channels.insert(name.into(), Channel::new(definition, 0));
        }
        let before = data.channels["c"].definition.clone();
        ask_instead_of_overwrite(&mut data);
        let after: Vec<_> =
            data.channels.values().map(|channel| channel.definition.edits).collect();
        assert_eq!(after, [EditMode::Accept, EditMode::Ask, EditMode::Ask]);

        let mut file = NamedInFile(modes.map(|(name, _)| name.into()).into());
        let command = file.next(&data).unwrap();
        assert!(
            matches!(&command, Command::PutChannel { name, definition } if name == "c" && *definition == before)
        );
        file.record_decided(&command);
        assert!(file.next(&data).is_none());
    }
}
