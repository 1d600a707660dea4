//! Promise: each listener has TLS, certificates change and renew while a node runs, and one that is refused is named.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use testkit::{Cluster, Node, ports, skip, stockraft, until, until_true};

use crate::support::command::{Ran, Running, at, metrics, run};

/// Runs `stockraft cert` in a directory.
pub(crate) fn cert(dir: &Path, words: &str) {
    run(stockraft().arg("cert").args(words.split(' ')).arg("--dir").arg(dir)).ends(0, "wrote");
}

/// Asks curl, which shares no code with the node, for a page of localhost.
fn curl(ca: &Path, port: u16, path: &str) -> Ran {
    let url = format!("https://localhost:{port}{path}");
    run(Command::new("curl")
        .args(["-sS", "--max-time", "20", "--noproxy", "*", "--cacert"])
        .arg(ca)
        .arg(url))
}

fn sends_hsts(ca: &Path, port: u16) -> bool {
    let mut command = Command::new("curl");
    command.args(["-si", "--max-time", "20", "--noproxy", "*", "--cacert"]).arg(ca);
    let response = run(command.arg(format!("https://localhost:{port}/console/")));
    response.said.contains("strict-transport-security: max-age=31536000")
}

fn check(node: &Node) -> Ran {
    run(stockraft().args(["check", "--config"]).arg(node.dir.join("node.toml")))
}

async fn end_of(node: &Node, purpose: &str) -> Option<String> {
    let status = node.status().await?;
    let own =
        status["certificates"].as_array()?.iter().find(|known| known["purpose"] == purpose)?;
    own["ends_at"].as_str().map(Into::into)
}

#[test]
fn a_directory_lists_its_certificates() {
    let dir = tempfile::tempdir().unwrap();
    let list = |verb: &str| run(stockraft().args(["cert", verb, "--dir"]).arg(dir.path()));
    list("list").ends(0, "no .pem files");
    cert(dir.path(), "ca");
    cert(dir.path(), "node --id 1");
    fs::write(dir.path().join("empty.pem"), "").unwrap();
    let listed = list("show").ends(0, "ca.pem: expires at 2").ends(0, "node-1.pem: expires at 2");
    assert_eq!(listed.ends(0, "empty.pem: there is no certificate").said.lines().count(), 3);
}

// A certificate is replaced every few weeks. A restart for that, or a wrong file, must not cost a webhook.
#[tokio::test(flavor = "multi_thread")]
async fn a_listener_takes_a_new_certificate_and_no_wrong_one() {
    if skip::lacks(&["curl"]) {
        return;
    }
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let [old, new] = ["old", "new"].map(|name| node.dir.join(name));
    for dir in [&old, &new] {
        cert(dir, "ca");
        cert(dir, "node --id 1 --host localhost");
    }
    cert(&new, "node --id 2 --host localhost --valid-for 1s");
    let with = |cert: &str, key: &str| {
        format!("{}[public_tls]\ncert = \"{cert}.pem\"\nkey = \"{key}.key\"\n", node.config())
    };
    let responses =
        |dir: &Path| curl(&dir.join("ca.pem"), node.ports[0], "/healthz").said == r#"{"ok":true}"#;
    for (name, dir) in [("old/node-1", &old), ("new/node-1", &new)] {
        node.reload(&with(name, name));
        until_true(name, async || responses(dir)).await;
    }
    assert!(!responses(&old));
    let plain = node.http.request(node.public(), "GET", "/healthz", &[], "".into()).await.unwrap();
    assert!(plain.status == 400 && plain.text().contains("use https://"), "{plain:?}");

    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    for (cert, key, reason) in [
        ("old/node-1", "new/node-1", "that of another certificate"),
        ("new/node-2", "new/node-2", "has ended"),
    ] {
        node.reload(&with(cert, key));
        until_true(reason, async || node.log().contains(reason)).await;
        check(node).ends(2, reason);
        assert!(
            responses(&new) && metrics(node).await.contains("\nstockraft_config_reload_failed 1\n")
        );
        run(&mut at(node, "doctor")).ends(1, reason);
    }
}

// A certificate that has ended looks like a broken network, and an operator would look in the wrong place.
#[tokio::test(flavor = "multi_thread")]
async fn certificates_renew_themselves_and_one_that_has_ended_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let certs = dir.path();
    cert(certs, "ca");
    cert(certs, "node --id 3 --valid-for 1s");
    cert(certs, "node --id 8");
    cert(certs, "node --id 9");
    let issued = format!(
        "[peer_tls]\nca = \"{0}/ca.pem\"\nca_key = \"{0}/ca.key\"\nvalid_for = \"4s\"\n",
        certs.display()
    );
    let files = |id: u64| {
        format!(
            "{issued}cert = \"{0}/node-{id}.pem\"\nkey = \"{0}/node-{id}.key\"\n",
            certs.display()
        )
    };
    let public = format!(
        "[public_tls]\ncert = \"{0}/node-8.pem\"\nkey = \"{0}/node-8.key\"\n",
        certs.display()
    );
    let mut cluster = Cluster::start(3, |node| {
        node.more = format!("{issued}{}", if node.id == 1 { &public } else { "" });
    })
    .await;
    // A wrong file of another listener must not keep node 1 from renewing.
    let key = fs::read(certs.join("node-8.key")).unwrap();
    fs::write(certs.join("node-8.key"), "lost").unwrap();
    let first = end_of(&cluster.nodes[0], "peer").await.unwrap();
    until_true("the first ones have ended", async || {
        jiff::Timestamp::now() > first.parse().unwrap()
    })
    .await;
    assert!(end_of(&cluster.nodes[0], "peer").await.unwrap() > first);
    fs::write(certs.join("node-8.key"), key).unwrap();

    let [one, _, three] = &mut cluster.nodes[..] else { unreachable!() };
    three.kill();
    three.more = files(9);
    assert!(
        three.try_start().await.unwrap_err().contains("does not carry the name node-3.stockraft")
    );
    check(three).ends(2, "cert node --id 3");
    // Its public listener shows the same certificate, so a balancer must send it no webhooks.
    three.more = files(3) + "[public_tls]\n";
    three.start().await;
    let ready = three.api("GET", "/readyz", &[], "").await.unwrap();
    assert!(ready.status == 503 && ready.text().contains("has ended"), "{}", ready.text());
    check(three).ends(2, "the peer certificate has ended");
    run(&mut at(three, "cluster status")).ends(0, "the peer certificate has ended");
    for (node, words) in [
        (&*one, "node 3: its certificate has ended"),
        (&*three, "node 1: it refuses this node's certificate, which has ended"),
    ] {
        until_true(words, async || run(&mut at(node, "cluster status")).said.contains(words)).await;
    }
    until_true("it is logged", async || one.log().contains("a certificate keeps a member out"))
        .await;
    assert!(metrics(one).await.contains("stockraft_member_certificate_refused{node=\"3\"} 1\n"));

    // New connections need the renewed certificates of the others.
    three.more = issued + "[public_tls]\n";
    three.reload(&three.config());
    until_true("it is back", async || run(&mut at(one, "doctor")).code == 0).await;
}

// Webhooks are refused by their senders from the day on which the certificate ends, or if none was ever got.
#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_ordered_and_renewed_by_acme() {
    if skip::lacks(&["pebble", "curl"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let (certs, [directory, management, _]) = (dir.path(), ports());
    cert(certs, "ca");
    cert(certs, "node --id 1 --host localhost");
    let ca = certs.join("ca.pem");
    let mut cluster = Cluster::plan(1, |node| {
        let acme =
            format!("domains = [\"localhost\"], directory = \"https://localhost:{directory}/dir\"");
        node.more =
            format!("[outgoing]\nca = \"{}\"\n[public_tls]\nacme = {{ {acme} }}\n", ca.display());
    });
    let node = &mut cluster.nodes[0];
    node.start().await;
    testkit::try_found(&[node]).await.unwrap();
    until_true("the missing server is named", async || {
        let ready = node.api("GET", "/readyz", &[], "").await.unwrap();
        ready.status == 503 && ready.text().contains("is not there yet: https://localhost")
    })
    .await;
    assert!(metrics(node).await.contains("\nstockraft_tls_failing 1\n"));

    let settings = json!({ "pebble": {
        "listenAddress": format!("127.0.0.1:{directory}"), "managementListenAddress": format!("127.0.0.1:{management}"),
        "certificate": certs.join("node-1.pem"), "privateKey": certs.join("node-1.key"),
        "tlsPort": node.ports[0], "certificateValidityPeriod": 14,
    }});
    fs::write(certs.join("pebble.json"), settings.to_string()).unwrap();
    let mut pebble = Command::new("pebble");
    pebble
        .arg("-config")
        .arg(certs.join("pebble.json"))
        .env("PEBBLE_VA_NOSLEEP", "1")
        .env("PEBBLE_WFE_NONCEREJECT", "0");
    let _pebble = Running::start(&mut pebble);
    let first = until("a certificate is there", async || end_of(node, "public").await).await;
    let root = certs.join("pebble.pem");
    fs::write(&root, curl(&ca, management, "/roots/0").said).unwrap();
    until_true("it is renewed", async || end_of(node, "public").await.unwrap() > first).await;
    until_true("a shop would trust it", async || curl(&root, node.ports[0], "/healthz").code == 0)
        .await;

    // A browser must not need the cluster's CA, which could sign for any site. Other names keep the node's own certificate.
    cert(certs, "node --id 2 --host 127.0.0.1");
    let own = format!("cert = \"{0}/node-2.pem\"\nkey = \"{0}/node-2.key\"", certs.display());
    node.reload(&format!("{}[admin_tls]\nuse_public = true\n{own}\n", node.config()));
    until_true("a browser would trust it", async || {
        curl(&root, node.ports[1], "/healthz").code == 0
    })
    .await;
    until_true("it sends HSTS", async || sends_hsts(&root, node.ports[1])).await;
    let by_address =
        format!("cluster status --node https://{} --ca {}", node.admin().0, ca.display());
    run(&mut at(node, &by_address)).ends(0, "leader");
}
