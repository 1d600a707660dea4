//! Tests the names of operations in the list of changes against all routes.

use utoipa::openapi::path::HttpMethod;

use config::Scope;
use context::changes::operations::{NAMED, NAMED_BY_RULES, named};

const UNNAMED: &[&str] = &[
    NAMED_BY_RULES,
    // They make a change without a key, or mark one as undone.
    "make_channel_live undo_change put_policies give_channel_share \
     link_listings send_feed_file accept_feed_file receive_incoming import_stock \
     import_products import_receipt import_listings import_skus import_kits apply_stocktake \
     act_on_document",
    // They only read, check or test.
    "read_layout read_catalogue reconcile_channel start_audits send_test_message \
     test_endpoint build_snapshot",
    // They are steps of an action that is listed when it ends.
    "begin_challenge begin_consent end_consent prepare_totp save_counts clear_count",
    // Sessions are in the list of access.
    "sign_in sign_out",
    // They are the traffic of producers and workers.
    "publish lease ack nack extend_leases",
    // Their node is in no working cluster yet.
    "init_cluster join_cluster restore recover_cluster",
];

// A new form or command would be missing from the history, or its undo would need less than it did.
#[test]
fn each_writing_operation_is_named_or_excepted() {
    let mut writing = Vec::new();
    for route in crate::ROUTES.iter().copied().flatten() {
        if (route.methods)().iter().any(|method| matches!(method, HttpMethod::Get)) {
            continue;
        }
        let id = (route.operation)().operation_id.unwrap();
        if let Some((name, reason)) = named(&id) {
            assert!(reason.is_some() || route.scope == Some(Scope::Write), "{id}");
            for parameter in name.split(' ').filter(|word| word.starts_with('{')) {
                assert!((route.path)().contains(parameter), "{id}: {parameter}");
            }
        }
        writing.push(id);
    }
    let mut known: Vec<&str> = UNNAMED.iter().flat_map(|ids| ids.split(' ')).collect();
    known.extend(NAMED.iter().map(|(id, ..)| *id));
    known.sort_unstable();
    writing.sort_unstable();
    assert_eq!(writing, known);
}
