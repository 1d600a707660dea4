//! Promise: the state keeps the newest use of each credential that exists.

use state::command::ApiRequest;
use state::people::{AccessRequest, CredentialId};

use crate::common::ask;
use crate::scripts::played;

// A slow node would turn the last use back, and ended sessions would fill the state.
#[test]
fn the_newest_use_is_kept_unless_the_credential_has_ended() {
    let mut node = played(["channel a main kind=woocommerce".to_string()].into_iter());
    let (token, now) = (CredentialId::Token("erp".into()), node.state.data().now);
    for at in [now - 1, now - 2] {
        let uses = vec![(token.clone(), at), (CredentialId::Session([1; 16]), at)];
        node.apply(ask(ApiRequest::Access(AccessRequest::Used(uses))));
    }
    let records = node.state.data().credentials.iter();
    let uses: Vec<_> = records.map(|(id, record)| (id, record.used_at)).collect();
    assert_eq!(uses, [(&token, Some(now - 1))]);
}
