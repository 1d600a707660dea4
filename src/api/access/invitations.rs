//! Ends an invitation with the config file's token that made it. The state does so for people and stored tokens.

use state::Key;
use state::people::{AccessRequest, CredentialId, FileToken, PeopleRequest, Proof};

use config::AdminToken;
use context::access::{commit, tokens};
use context::{AdminApi, Problem};

fn fingerprint(invitation: &CredentialId, token: &AdminToken) -> Option<Key> {
    let (CredentialId::Invitation(salt) | CredentialId::NodeInvitation(salt)) = invitation else {
        return None;
    };
    Some(connectors::key(&[salt.as_slice(), token.secret.expose().as_bytes()].concat()))
}

/// Records the creator of an open invitation. Call it before the invitation's secret is handed out.
pub(crate) async fn bind(
    admin: &AdminApi,
    creator: &str,
    invitation: CredentialId,
) -> Result<(), Problem> {
    let hash = admin.config.file_token(creator).and_then(|token| fingerprint(&invitation, token));
    let token = hash.map(|fingerprint| FileToken { node: admin.config.node.id, fingerprint });
    commit(admin, Some(creator), AccessRequest::Created(invitation, token)).await
}

/// The invitations whose token was replaced, removed or narrowed. Files may differ, so each member judges its own tokens.
pub(super) fn orphans(admin: &AdminApi) -> Vec<CredentialId> {
    let records = admin.read().state().data().credentials.clone();
    let members = admin.raft.status().members;
    let mut orphans = Vec::new();
    for (id, record) in &*records {
        let Some(creator) = record.file_token else { continue };
        let is_of_other_member = creator.node != admin.config.node.id
            && members.iter().any(|peer| peer.member.id == creator.node);
        let is_in_file = admin.config.file_tokens().any(|token| {
            fingerprint(id, token) == Some(creator.fingerprint)
                && tokens::details(token).allows_all()
        });
        if !is_of_other_member && !is_in_file {
            orphans.push(id.clone());
        }
    }
    orphans
}

/// Revokes the invitations whose token has ended.
pub(crate) async fn end_orphans(admin: &AdminApi) -> Result<(), Problem> {
    for id in orphans(admin) {
        commit(admin, None, AccessRequest::Revoke(id)).await?;
    }
    Ok(())
}

/// Returns true if a request uses an invitation.
pub(crate) const fn is_used_by(request: &PeopleRequest) -> bool {
    matches!(request, PeopleRequest::SignIn(sign_in) if matches!(sign_in.proof, Proof::Invitation(_)))
}
