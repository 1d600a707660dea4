//! Promise: the commands in `docs/use/api.md`, and the workers for curl, Python and Node in `docs/use/queue.md`, do what the
//! text says.

use serde_json::json;
use testkit::{CHANNEL, Cluster, SECRET, TOKEN, path_with_program, skip, until_true};
use tokio::process::Command;

/// The last program in this language in a section of a page.
fn program<'a>(page: &'a str, section: &str, language: &str) -> &'a str {
    let section = page.split(&format!("\n## {section}\n")).nth(1).unwrap();
    let section = section.split("\n## ").next().unwrap();
    let block = section.rsplit(&format!("```{language}\n")).next().unwrap();
    block.split("```").next().unwrap()
}

// If the first commands that new users copy fail, they stop reading.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_webhook_of_the_manual_is_recorded() {
    if skip::lacks(&["openssl", "curl"]) {
        return;
    }
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let program = program(include_str!("../../../docs/use/api.md"), "Send a first webhook", "sh");
    let its_url = "http://127.0.0.1:8080/webhooks/demo";
    assert!(program.contains(its_url), "{program}");
    let url = format!("http://127.0.0.1:{}/webhooks/{CHANNEL}", node.ports[0]);
    let program = program.replace(its_url, &url);
    let path = path_with_program();
    let mut command = Command::new("sh");
    command.args(["-ec", &program]);
    command.env("PATH", path).env("STOCKRAFT_DEMO_SECRET", SECRET).env("STOCKRAFT_TOKEN", TOKEN);
    command.env("STOCKRAFT_NODE", format!("http://127.0.0.1:{}", node.ports[1]));
    let output = command.output().await.unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let wrong = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.contains("200 OK"), "{said}{wrong}");
    until_true("the order and the receipt are booked", async || {
        let stock = node.get("/v1/stock/MUG-01").await;
        stock["on_hand"] == 10 && stock["committed"] == 2 && stock["available"] == 8
    })
    .await;
}

// Users copy the workers from the manual. So they must work, and must stay short.
#[tokio::test(flavor = "multi_thread")]
async fn the_workers_of_the_manual_work() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let url = format!("http://127.0.0.1:{}", node.ports[1]);
    let dir = tempfile::tempdir().unwrap();
    let mut finished = 0;
    for (language, interpreter, flags, says) in [
        ("sh", "sh", &["-c"][..], "done"),
        ("python", "python3", &["-c"], "print a label for 1002\ndone\n"),
        ("js", "node", &["--input-type=module", "-e"], "print a label for 1003\ndone\n"),
    ] {
        let program =
            program(include_str!("../../../docs/use/queue.md"), "Write a worker", language);
        assert!(program.lines().count() < 15, "{language} is too long for an example");
        if skip::lacks(&[if language == "sh" { "curl" } else { interpreter }]) {
            continue;
        }
        let mut command = Command::new(interpreter);
        command.args(flags).arg(program).current_dir(dir.path());
        command.env("STOCKRAFT_NODE", &url).env("STOCKRAFT_TOKEN", TOKEN);
        let output = command.output().await.unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        let wrong = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && said.contains(says), "{language}: {said}{wrong}");
        finished += 1;
        let topic = node.get("/v1/topics/labels").await;
        assert_eq!(topic["groups"]["default"]["finished"], json!(finished), "{language}");
    }
}
