//! A node's conditions as the state stores them.

use state::notices::attention::{NodeErrorCode, NodeErrorSubject, ReportedError, shortened};

use schema::attention::AttentionKind;
use schema::conditions::{Code, Condition, Severity};
use schema::{Named as _, OpenEnum};

pub(super) fn stored(condition: &Condition) -> ReportedError {
    let spec = condition.code.spec();
    let subject = match (condition.subject.channel.clone(), spec.kind) {
        (Some(name), _) if condition.code == Code::PushesLate => NodeErrorSubject::LatePushes(name),
        (Some(name), AttentionKind::ShopDown) => NodeErrorSubject::Calls(name),
        (Some(name), _) => NodeErrorSubject::Channel(name),
        (None, AttentionKind::Backup) => NodeErrorSubject::Backup,
        (None, AttentionKind::Server) if spec.severity == Severity::Error => NodeErrorSubject::Node,
        (None, _) => NodeErrorSubject::Setup,
    };
    let code = NodeErrorCode {
        name: condition.code.name().into(),
        key: condition.key(),
        sku: condition.subject.sku.clone(),
        parameters: condition.parameters.clone(),
    };
    ReportedError {
        subject,
        reason: shortened(condition.reason.as_deref().unwrap_or_default()),
        since: condition.since.unwrap_or_default(),
        code: Some(code),
    }
}

/// The condition of a stored fault; `None` for a signal to other nodes, and for an unknown code.
pub(super) fn condition(error: &ReportedError) -> Option<Condition> {
    let NodeErrorCode { name, key, sku, parameters } = error.code.as_ref()?;
    let mut condition = Condition::new(OpenEnum::from(name.as_str()).known()?, parameters.clone());
    condition.subject.sku.clone_from(sku);
    Some(condition.keyed(key).since(error.since).reason(error.reason.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    // The other nodes list a fault only from its stored form.
    #[test]
    fn a_stored_fault_gives_the_same_condition() {
        let sent =
            Condition::kits_differ("erp", 2).keyed("erp/kits").since(7).reason("SET".to_owned());
        assert!(condition(&stored(&sent)).unwrap() == sent);
    }
}
