//! The text of a message.

use config::NotifyConfig;
use model::attention::{AttentionItem, AttentionList};

/// Items of one kind that a message spells out.
const ITEMS_MAX: usize = 10;
/// Kinds that a subject names.
const SUBJECT_KINDS_MAX: usize = 3;

/// A message. Only its items have foreign text.
pub struct Message<'a> {
    pub(crate) subject: String,
    sections: Vec<Section<'a>>,
    /// The last lines, with the link to the console.
    pub(crate) ending: String,
}

/// The new items of one kind.
struct Section<'a> {
    title: &'a str,
    items: Vec<&'a AttentionItem>,
}

fn link(config: &NotifyConfig) -> String {
    let link = config.console_url.as_ref().map(|url| format!("{url}/console/attention"));
    link.unwrap_or_else(|| "the page \"Needs you\" of the console".into())
}

impl<'a> Message<'a> {
    /// The message about the new items of a list.
    pub fn of(
        config: &NotifyConfig,
        list: &'a AttentionList,
        is_new: impl Fn(&AttentionItem) -> bool,
    ) -> Self {
        let sections = list.groups.iter().map(|group| Section {
            title: &group.title,
            items: group.items.iter().filter(|item| is_new(item)).collect(),
        });
        let sections: Vec<_> = sections.filter(|section| !section.items.is_empty()).collect();
        let name = |section: &Section<'_>| format!("{} ({})", section.title, section.items.len());
        let mut kinds: Vec<_> = sections.iter().take(SUBJECT_KINDS_MAX).map(name).collect();
        kinds.extend((sections.len() > SUBJECT_KINDS_MAX).then(|| "and more".into()));
        let subject = format!("stockraft needs you: {}", kinds.join(", "));
        Self {
            subject,
            sections,
            ending: format!("Waiting in all: {}. See {}", list.total, link(config)),
        }
    }

    /// The message that tests a recipient.
    #[must_use]
    pub fn test(config: &NotifyConfig) -> Self {
        let ending = format!(
            "Messages about things that need you will come here. The whole list is at {}",
            link(config)
        );
        Self { subject: "stockraft: a test message".into(), sections: Vec::new(), ending }
    }

    /// The lines between the subject and the ending. A long message has the reasons and the cures.
    pub(crate) fn lines(&self, is_long: bool) -> Vec<String> {
        let mut lines = Vec::new();
        for Section { title, items } in &self.sections {
            lines.push((*title).to_string());
            for item in items.iter().take(ITEMS_MAX) {
                lines.push(format!("• {}", item.text));
                let more = item.reason.iter().map(|reason| format!("  Reason: {reason}"));
                lines.extend(more.chain([format!("  {}", item.cure)]).filter(|_| is_long));
            }
            if items.len() > ITEMS_MAX {
                lines.push(format!("• And {} more.", items.len() - ITEMS_MAX));
            }
            lines.push(String::new());
        }
        lines
    }
}
