//! Promise: a feed neither ends a node, nor reaches into its network, nor leaves its password on the disk.

use std::future::{pending, ready};

use marketplace::fake::{Fake, FakeRequest, reply_with};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::{Value, json};
use testkit::{Cluster, Node, steady, until, until_true};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::imports::files::done;
use crate::support::command::{at, run};
use crate::webhooks::privacy::is_on_disk;

const LEVELS: &str = "sku,on_hand\nA,9\n";

async fn set(node: &Node, name: &str, url: &str) {
    let feed = json!({ "url": url, "new_skus": true, "never_hold": true });
    let path = format!("/v1/feeds/{name}");
    until_true(&path, async || node.send("PUT", &path, Some(&feed)).await.unwrap().status == 200)
        .await;
}

/// Waits for the outcome of a feed's first file.
async fn outcome(node: &Node, name: &str) -> Value {
    let path = format!("/v1/feeds/{name}");
    until(&path, async || node.try_get(&path).await.filter(|feed| feed["status"] != "new")).await
}

/// Serves 2 GiB once. Returns the MiB that it could send.
async fn serve_huge(listener: TcpListener, header: &str) -> usize {
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut chunk = vec![b'x'; 1 << 20];
    assert!(stream.read(&mut chunk).await.unwrap() > 0);
    stream.write_all(format!("HTTP/1.1 200 OK\r\n{header}\r\n\r\n").as_bytes()).await.unwrap();
    let mut sent = 0;
    while sent < 2_048 && stream.write_all(&chunk).await.is_ok() {
        sent += 1;
    }
    sent
}

// A leader that collected the file in memory would abort, and so would its successor.
#[tokio::test(flavor = "multi_thread")]
async fn a_huge_file_is_refused_under_a_memory_cap() {
    let mut cluster = Cluster::start(3, steady).await;
    for node in &cluster.nodes {
        let cap = Some((node.memory("VmData") << 10) + (340 << 20));
        let process = Pid::from_raw(node.process().unwrap().try_into().unwrap());
        prlimit(process, Resource::Data, Rlimit { current: cap, maximum: cap }).unwrap();
    }
    for (name, header, sent_max) in
        [("declared", "content-length: 2147483648", 100), ("endless", "connection: close", 612)]
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let server = tokio::spawn(serve_huge(listener, header));
        set(&cluster.nodes[0], name, &url).await;
        let feed = outcome(&cluster.nodes[0], name).await;
        assert!(feed["trouble"].to_string().contains("ingest.max_file"), "{feed}");
        assert!(server.await.unwrap() < sent_max);
    }
    for node in &mut cluster.nodes {
        assert!(!node.has_ended() && node.memory("VmHWM") < 450 << 10);
    }
}

// The sender must learn the reason, although the node does not read the file to its end.
#[tokio::test(flavor = "multi_thread")]
async fn uploads_obey_the_limit() {
    let cluster = Cluster::with_tables(1, "\n[ingest]\nmax_file = \"2MiB\"\n").await;
    let node = &cluster.nodes[0];
    let rows = |count| {
        let rows: Vec<_> =
            (0..count).map(|n| format!("S{n},1,{}\n", "x".repeat(100_000))).collect();
        format!("sku,on_hand,padding\n{}", rows.concat())
    };
    let feed = done(node, &["feed", "set", "north", "--new-skus", "--never-hold"]);
    let path = feed["upload_path"].as_str().unwrap();
    let upload = async |text: String| {
        node.http.request(node.public(), "PUT", path, &[], text.into()).await.unwrap()
    };
    assert_eq!(upload(rows(15)).await.json()["rows"], 15);
    assert_eq!(upload(rows(30)).await.status, 413);
    let file = node.dir.join("large.csv");
    std::fs::write(&file, rows(100)).unwrap();
    run(at(node, "stock import --yes").arg(file)).ends(1, "ingest.max_file");
}

// The node that was killed stands for one that the file has crashed.
#[tokio::test(flavor = "multi_thread")]
async fn an_attempt_without_an_outcome_is_not_repeated_at_once() {
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &mut cluster.nodes[0];
    let (fatal, good) = (Fake::start(|_| pending()).await, Fake::always(200, LEVELS).await);
    set(node, "a", &fatal.url).await;
    until_true("the node fetches it", async || fatal.asked().len() == 1).await;
    node.kill();
    node.start().await;
    // New feeds are fetched in the order of their names.
    set(node, "b", &good.url).await;
    assert_eq!(outcome(node, "b").await["status"], "ok");
    assert_eq!(fatal.asked().len(), 1);
}

// A supplier could read the first line of any page that only the node can reach.
#[tokio::test(flavor = "multi_thread")]
async fn a_url_is_sealed_and_a_private_redirect_needs_consent() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let inner = Fake::always(200, LEVELS).await;
    let supplier = Fake::start(|asked: FakeRequest| {
        let to = asked.target.split_once("to=").map(|(_, to)| to.parse().unwrap());
        let mut response = reply_with(if to.is_some() { 302 } else { 200 }, LEVELS);
        response.headers_mut().extend(to.map(|to| (hyper::header::LOCATION, to)));
        ready(response)
    })
    .await;
    let url = supplier.url.replace("//", "//user:secret-4711@") + "/?key=secret-4711&to=";
    set(node, "same-server", &format!("{url}/levels")).await;
    assert_eq!(outcome(node, "same-server").await["status"], "ok");
    assert_eq!(supplier.asked()[1].header("authorization"), "Basic dXNlcjpzZWNyZXQtNDcxMQ==");
    for host in ["127.0.0.1", "localhost"] {
        set(node, "other", &format!("{url}{}", inner.url.replace("127.0.0.1", host))).await;
        let feed = outcome(node, "other").await;
        assert!(feed["trouble"].to_string().contains("own network"), "{feed}");
    }
    assert!(inner.asked().is_empty());
    done(node, &["feed", "set", "other", "--private-redirects", "--url", &(url + &inner.url)]);
    assert_eq!(outcome(node, "other").await["status"], "ok");
    assert_eq!(inner.asked()[0].header("authorization"), "");
    assert!(is_on_disk(&node.dir, "same-server") && !is_on_disk(&node.dir, "secret-4711"));
}

// A private address has several spellings. None of these is contacted.
#[test]
fn only_addresses_on_the_internet_are_public() {
    let private = "0.0.0.0 127.8.0.1 10.0.0.1 172.31.0.1 192.168.1.1 169.254.0.1 100.64.0.1 255.255.255.255 \
                   :: ::1 fd00::1 fe80::1 ::ffff:10.0.0.1 64:ff9b::a00:1 2002:7f00:1::";
    let public = "172.32.0.1 100.128.0.1 2a00::1 ::ffff:172.32.0.1 64:ff9b::ac20:1";
    for (addresses, expected) in [(private, false), (public, true)] {
        for address in addresses.split(' ') {
            assert_eq!(runtime::reach::is_public(address.parse().unwrap()), expected, "{address}");
        }
    }
}
