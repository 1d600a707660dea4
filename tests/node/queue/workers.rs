//! Promise: a worker takes five lines, and a token that can do nothing else.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use testkit::skip::{lacks, skipped};
use testkit::{Cluster, until};

use crate::team::send_as;

// The token of a label printer must not change a policy, or skip another group's messages.
#[tokio::test(flavor = "multi_thread")]
async fn the_queue_scope_allows_only_queue_work() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let edit = json!({ "values": { "scopes": "queue" } });
    let saved = until("the token is stored", async || {
        node.call("PUT", "/v1/settings/token.labels", Some(&edit)).await.ok()
    })
    .await;
    let token = saved["token"].as_str().unwrap();
    let api = node.get("/openapi.json").await;
    let mut allowed = Vec::new();
    for (path, item) in api["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let (method, path) = (method.to_uppercase(), path.replace(['{', '}'], ""));
            if operation["security"][0]["token"][0].is_string()
                && send_as(node, token, &method, &path, Value::Null).await.0 != 403
            {
                assert_eq!(operation["security"][1]["token"][0], "queue", "{path}");
                allowed.push(operation["operationId"].as_str().unwrap());
            }
        }
    }
    allowed.sort_unstable();
    assert_eq!(allowed, ["ack", "extend_leases", "lease", "nack", "publish"]);
}

// A changed API would break the package's build, or the worker that users copy from the manual.
#[test]
fn the_typescript_package_works_from_its_tarball() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    if lacks(&["node", "npm"]) {
        return;
    }
    for folder in ["deploy/typescript", "tests/console"] {
        if !root.join(folder).join("node_modules").is_dir() {
            return skipped("its libraries are missing: `make test-all` installs them");
        }
    }
    let mut node = Command::new("node");
    node.args(["--test", "--test-reporter=spec"]).arg(root.join("tests/typescript/worker.test.js"));
    let run = node.env("STOCKRAFT", env!("CARGO_BIN_EXE_stockraft")).output().unwrap();
    let output = [run.stdout, run.stderr].concat();
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&output));
}
