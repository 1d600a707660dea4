//! Promise: a setting that is made on one node applies on all, and its secrets stay hidden.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};

use serde_json::json;
use testkit::{Cluster, until_true};

use super::{accepts, send_as};
use crate::support::command::{at, run};

/// Starts an SMTP server that refuses one recipient, and returns its port.
fn start_mail_server() -> u16 {
    fn serve(mut stream: &TcpStream) -> io::Result<()> {
        stream.write_all(b"220 ready\r\n")?;
        let mut is_in_mail = false;
        for line in BufReader::new(stream).lines() {
            let line = line?;
            if is_in_mail && line != "." {
                continue;
            }
            is_in_mail = line == "DATA";
            let response = match line.split(' ').next() {
                Some("EHLO") => "250-test\r\n250 AUTH PLAIN\r\n",
                Some("AUTH") => "235 ok\r\n",
                Some("RCPT") if line.contains("unknown@") => "550 no such user\r\n",
                Some("DATA") => "354 go on\r\n",
                _ => "250 ok\r\n",
            };
            stream.write_all(response.as_bytes())?;
        }
        Ok(())
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            std::thread::spawn(move || serve(&stream));
        }
    });
    port
}

// A revoked token would live on at another node, or a setting would send a file of the server to a stranger.
#[tokio::test(flavor = "multi_thread")]
async fn settings_reach_all_nodes_unless_a_file_has_them() {
    let mut cluster = Cluster::start(2, testkit::steady).await;
    let (one, two) = (&cluster.nodes[0], &cluster.nodes[1]);
    let setting = |words: &str| run(&mut at(one, &format!("setting {words}")));
    let new = |words| setting(words).ends(0, "").said.trim().to_string();
    let (erp, ops) =
        (new("set token.erp scopes=read,stock"), new("set token.ops scopes=read,admin"));
    assert!(accepts(one, &erp).await);
    until_true("the other node knows it", async || accepts(two, &ops).await).await;
    let wider = json!({ "values": { "scopes": "read,write,admin" } });
    assert_eq!(send_as(two, &ops, "PUT", "/v1/settings/token.ops", wider).await.0, 403);
    assert_eq!(
        send_as(two, &ops, "POST", "/v1/users", json!({ "name": "Eve", "role": "owner" })).await.0,
        403
    );
    setting("remove token.ops").ends(0, "removed");
    assert!(!accepts(one, &ops).await);
    until_true("the other node forgets it", async || !accepts(two, &ops).await).await;

    let port = start_mail_server();
    setting(&format!("set mail server=127.0.0.1:{port} from=a@b.example to=c@d.example user=a password=hidden-word")).ends(0, "saved");
    setting("set mail to=e@f.example").ends(0, "saved");
    for (words, reason) in [
        (&*format!("set mail server=localhost:{port}"), "`user` and `password` go together"),
        ("set mail to=unknown@f.example", "the test mail failed"),
        ("set mail ca=ca.pem", "the keys are"),
        ("set mail to=nobody", "is no address"),
        ("set mail digest=daily", "is no schedule"),
        ("set backup schedule=x to=here", "a full path"),
        ("set token.x scopes=all", "unknown variant"),
        ("set token.writer scopes=read", "config file"),
        ("remove token.writer", "config file"),
        ("set raft heartbeat=1s", "a setting is"),
    ] {
        setting(words).ends(1, reason);
    }
    setting("show mail").ends(0, "e@f.example");
    let named = json!({ "values": { "password": "env:PATH" } });
    assert_eq!(one.send("PUT", "/v1/settings/mail", Some(&named)).await.unwrap().status, 422);
    let backup = one.send("GET", "/cluster/backup", None).await.unwrap().text();
    for text in [setting("list").said, backup] {
        assert!(
            text.contains("token.erp") && !text.contains("hidden-word") && !text.contains(&erp)
        );
    }
    setting("remove mail").ends(0, "removed");

    let two = &mut cluster.nodes[1];
    two.kill();
    two.start().await;
    until_true("it outlasts a restart", async || accepts(two, &erp).await).await;
}
