//! Tells the judges when the nodes audit a channel, and which offers the findings name.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::codec;
use oracle::JudgedItem;
use state::audit::{AuditEvent, AuditProgress, FindingSubject};
use state::{Command, Data};
use tokio::time::{sleep, timeout};

use super::kinds::{KINDS, judged_as, judged_channels, offer_of};
use super::storefront::Storefronts;
use crate::world::{Sim, World};

/// How long a requested audit may take.
const ENDS_WITHIN: Duration = Duration::from_secs(600);

/// Requests an audit of each marketplace, and waits for the results.
pub(super) async fn request(sim: &Sim) -> Result<(), String> {
    sim.with(|world| {
        for kind in &KINDS {
            let command =
                Command::Audit { channel: Some(kind.name.into()), event: AuditEvent::Requested };
            let at_ms = world.log.head.state.data().now;
            world.commit(at_ms, codec::encode(&command));
        }
    });
    let is_requested = |world: &mut World| {
        world.log.head.state.data().audits.channels.values().any(state::audit::Audit::is_requested)
    };
    let ended = async {
        while sim.with(is_requested) {
            sleep(Duration::from_secs(1)).await;
        }
    };
    timeout(ENDS_WITHIN, ended).await.map_err(|_| "a requested audit does not end".into())
}

/// The offers with an open finding, as the judges know them.
fn named_offers(data: &Data) -> BTreeSet<(JudgedItem, String)> {
    let mut named = BTreeSet::new();
    for kind in &KINDS {
        for (subject, _) in data.audits.of(Some(kind.name)).open() {
            let FindingSubject::Quantity(name) = subject else { continue };
            let listing = data.listing(kind.name, name);
            named.extend(listing.map(|listing| judged_as(kind, &offer_of(&listing.spec))));
        }
    }
    named
}

impl Storefronts {
    /// Passes the beginning and the end of an audit to the judges. `data` need not have the command applied.
    pub(crate) fn note_audit(&mut self, now: u64, command: &Command, data: &Data) {
        let Command::Audit { channel, event } = command else { return };
        let (at, who) = (now - self.began, channel.as_deref().unwrap_or("the ledger"));
        let names =
            KINDS.iter().find(|kind| kind.name == who).map(judged_channels).unwrap_or_default();
        if let Some(story) = &mut self.story {
            story.push((at, format!("audit of {who}: {event:?}")));
        }
        match event {
            AuditEvent::Progress(progress) if *progress == AuditProgress::default() => {
                self.judges
                    .each(|judge| names.iter().for_each(|name| judge.audit_begins(at, name)));
            }
            AuditEvent::Findings(changes) => {
                let known = data.audits.of(channel.as_deref()).findings;
                for (subject, finding) in
                    changes.iter().filter(|(subject, _)| !known.contains_key(subject))
                {
                    self.findings.extend(
                        finding
                            .iter()
                            .map(|finding| format!("{who} at {at} ms: {subject:?} {finding:?}")),
                    );
                }
            }
            AuditEvent::Ended(report) => {
                self.findings
                    .extend(report.gap.iter().map(|gap| format!("{who} at {at} ms: {gap:?}")));
                let offers = named_offers(data);
                let is_named =
                    |name: &str, item: &JudgedItem| offers.contains(&(item.clone(), name.into()));
                for name in &names {
                    self.judges
                        .each(|judge| judge.audit_ends(name, report.gap.is_none(), is_named));
                }
            }
            _ => {}
        }
    }
}
