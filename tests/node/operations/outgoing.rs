//! Promise: a node and the command line reach services with a company's own authority, behind a proxy, or without TLS if
//! the config says so. Nothing that such a service says gives a secret away, or steers a terminal.

use std::fs;

use marketplace::fake::{Fake, FakeRequest, reply_with};
use serde_json::json;
use testkit::{Cluster, TOKEN, stockraft, until_true};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::operations::tls::cert;
use crate::support::command::{at, metrics, run};
use crate::support::mugs;

/// `ann:open sesame`
const PROXY_PASSWORD: &str = "Basic YW5uOm9wZW4gc2VzYW1l";

/// Starts a proxy that leads each tunnel for `inner.test` to a port of this machine. Returns its URL.
async fn tunnels(to: u16) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://ann:open%20sesame@{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((mut from, _)) = listener.accept().await {
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(from.read_u8().await.unwrap());
            }
            let head = String::from_utf8(head).unwrap();
            assert!(
                head.starts_with("CONNECT inner.test:443 ") && head.contains(PROXY_PASSWORD),
                "{head}"
            );
            from.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
            let mut to = TcpStream::connect(("127.0.0.1", to)).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut from, &mut to).await });
        }
    });
    url
}

// An in-house Odoo or S3 store has a certificate that no browser knows, and many networks let nothing out but by a proxy.
#[tokio::test(flavor = "multi_thread")]
async fn calls_follow_the_authorities_and_the_proxies_that_are_named() {
    let plain_proxy = Fake::always(200, "ok").await;
    let chats = "[notify]\nchat = [{ name = \"tls\", kind = \"slack\", url = \"https://inner.test/healthz\" },\n\
                 { name = \"plain\", kind = \"slack\", url = \"http://inner.test/hook\" }]\n";
    let mut cluster = Cluster::plan(1, |_| ());
    let node = &mut cluster.nodes[0];
    cert(&node.dir, "ca");
    cert(&node.dir, "node --id 1 --host inner.test");
    let tunnel = tunnels(node.ports[0]).await;
    let proxies = [
        ("HTTPS_PROXY", tunnel),
        ("HTTP_PROXY", plain_proxy.url.replace("//", "//ann:open%20sesame@")),
        ("NO_PROXY", "other.test".into()),
    ];
    node.env = proxies.iter().map(|(name, value)| ((*name).into(), value.clone())).collect();
    // The node's own public listener is the service with TLS.
    node.more = format!("[public_tls]\ncert = \"node-1.pem\"\nkey = \"node-1.key\"\n{chats}");
    assert!(node.try_start().await.unwrap_err().contains("outgoing.plain_http"));
    node.more.push_str("[outgoing]\nplain_http = [\"inner.test\"]\n");
    cluster.found().await;
    let node = &cluster.nodes[0];
    // The command reaches the node on loopback without the proxy.
    run(at(node, "attention test").envs(proxies.clone())).ends(1, "outgoing.ca");
    let asked = &plain_proxy.asked()[0];
    assert_eq!(
        (asked.target.as_str(), asked.header("proxy-authorization")),
        ("http://inner.test/hook", PROXY_PASSWORD)
    );
    node.reload(&format!("{}ca = \"ca.pem\"\n", node.config()));
    until_true("the authority is trusted", async || run(&mut at(node, "attention test")).code == 0)
        .await;

    // The public listener has no API, so its 404 shows that the call has arrived.
    let ask = |variable: &str| {
        let mut command = stockraft();
        command.args(["cluster", "status", "--node", "https://inner.test", "--token", TOKEN]);
        run(command.envs(proxies.clone()).env(variable, node.dir.join("ca.pem")))
    };
    ask("UNUSED").ends(1, "not trusted");
    ask("STOCKRAFT_CA").ends(1, "404");
    ask("SSL_CERT_FILE").ends(1, "404");
}

// The text of a refusal goes to the log, to tokens that may only read, to backups, and to an operator's terminal.
#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_is_kept_without_secrets_and_its_alert_goes_with_the_channel() {
    let shop = Fake::start(|asked: FakeRequest| {
        let sent = [asked.header("authorization"), asked.header("x-shopify-access-token")].concat();
        let error = json!({ "message": format!("\u{1b}]0;invalid\u{7} \u{9b}2J\u{202e}: {sent}"), "extensions": { "code": "ACCESS_DENIED" } });
        let status = if asked.target.contains("graphql") { 200 } else { 401 };
        std::future::ready(reply_with(status, json!({ "errors": [error] }).to_string()))
    })
    .await;
    let channel = |kind: &str, keys: &str| {
        format!(
            "[[channel]]\nname = \"{kind}\"\nkind = \"{kind}\"\nsecrets = [\"of-webhooks\"]\napi = {{ base_url = \"{}\", {keys} }}\n",
            shop.url
        )
    };
    let more =
        channel("woocommerce", "consumer_key = \"ck_12345\", consumer_secret = \"cs_67890\"")
            + &channel(
                "shopify",
                "token = \"shpat_12345\", location_id = \"gid://shopify/Location/1\"",
            );
    let cluster = Cluster::start(1, |node| node.more.clone_from(&more)).await;
    let node = &cluster.nodes[0];
    mugs::receive(node, "first", 5).await;
    let mut said = String::new();
    for name in ["woocommerce", "shopify"] {
        node.post(
            "/v1/listings",
            &json!({ "listings": [{ "sku": "MUG", "channel": name, "id": "1" }] }),
        )
        .await;
        let gauge = format!("stockraft_channel_unauthorised{{channel=\"{name}\"}} 1");
        until_true(&gauge, async || metrics(node).await.contains(&gauge)).await;
        for words in
            [format!("channel status {name}"), format!("channel status {name} --output json")]
        {
            said += &run(&mut at(node, &words)).ends(0, "[secret]").said;
        }
    }
    said += &run(&mut at(node, "doctor")).ends(1, "[secret]").said;
    said += &run(&mut at(node, "stock get \u{1b}[2J")).said;
    said += &node.log();
    assert!(!said.contains(['\u{1b}', '\u{7}', '\u{9b}', '\u{202e}']), "{said:?}");
    let backup = node.dir.join("backup");
    run(at(node, "cluster backup").arg(&backup)).ends(0, "");
    said += &String::from_utf8_lossy(&fs::read(backup).unwrap());
    // The first is the pair of WooCommerce in base64.
    assert!(!said.contains("Y2tfMTIzNDU6Y3NfNjc4OTA") && !said.contains("shpat_12345"), "{said}");

    node.call("DELETE", "/v1/channels/shopify?abandon=true", None).await.unwrap();
    until_true("its gauges are gone", async || {
        let all = metrics(node).await;
        let mut gauges = all
            .lines()
            .filter(|line| !["_total{", "push_window"].iter().any(|part| line.contains(part)));
        !gauges.any(|line| line.contains("channel=\"shopify\""))
    })
    .await;
}
