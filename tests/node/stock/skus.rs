//! Promise: SKUs are described, found, renamed and merged by commands and files, and their history stays whole.

use serde_json::{Value, json};

use testkit::{Cluster, Node, TOKEN, orders, stockraft, until_true};

/// Runs a command, and returns its output with single spaces, or its errors.
async fn try_run(node: &Node, arguments: &str) -> Result<String, String> {
    let url = format!("http://127.0.0.1:{}", node.ports[1]);
    let mut command = stockraft();
    command.args(arguments.split(' ')).args(["--node", &url, "--token", TOKEN]);
    let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
    let text = |bytes: &[u8]| {
        String::from_utf8_lossy(bytes).split_whitespace().collect::<Vec<_>>().join(" ")
    };
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

/// One field of each item of a list, which is read in pages of one.
async fn column(node: &Node, path: &str, field: &str) -> Value {
    let (mut found, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("{path}&limit=1{cursor}")).await;
        found.extend(page["items"].as_array().unwrap().iter().map(|item| item[field].clone()));
        let Some(next) = page["next"].as_str() else { return found.into() };
        cursor = format!("&cursor={next}");
    }
}

// Otherwise a rename would strand the sales of the old name, and hide where the units came from.
#[tokio::test(flavor = "multi_thread")]
async fn skus_are_described_renamed_and_merged() {
    let cluster = Cluster::start(1, |_| ()).await;
    let (node, dir) = (&cluster.nodes[0], tempfile::tempdir().unwrap());
    let run = async |arguments: &str| try_run(node, arguments).await.unwrap();
    let import = async |what: &str, text: &str| {
        let path = dir.path().join("file.csv");
        std::fs::write(&path, text).unwrap();
        try_run(node, &format!("{what} import {} --yes", path.display())).await
    };
    run("stock receive MUG 30").await;
    run("stock receive CUP 5").await;
    let before = runtime::clock::rfc3339(runtime::clock::now_ms());

    let wrong = import("sku", "SKU;EAN\nMUG;4.00638E+12\n").await.unwrap_err();
    assert!(wrong.contains("file.csv:2: barcode"), "{wrong}");
    import("sku", "SKU;Title;EAN\nMUG;Кружка <b>;04006381333931\nCUP;Cup;\n").await.unwrap();
    assert!(run("stock list --search кружка").await.ends_with("04006381333931 Кружка <b>"));
    import("kit", "kit,component,quantity\nBOX,SET,2\nSET,MUG,2\nSET,CUP,1\n").await.unwrap();
    assert_eq!(column(node, "/v1/stock?sort=-quantity", "available").await, json!([30, 5, 5, 2]));

    run("sku rename MUG BECHER").await;
    assert_eq!(node.webhook(&orders::create(1, "MUG", 2)).await.unwrap().status, 200);
    until_true("the order is booked", async || node.get("/v1/stock/MUG").await["committed"] == 2)
        .await;
    assert!(try_run(node, "sku rename CUP BECHER").await.unwrap_err().contains("sku merge"));
    assert!(
        run("sku merge CUP MUG")
            .await
            .ends_with("available 33 archived false former names MUG, CUP")
    );
    assert_eq!(run("kit list").await, "kit component quantity BOX SET 2 SET BECHER 3");
    let moved = column(node, "/v1/stock/BECHER/movements?", "quantity").await;
    assert_eq!(moved, json!([5, -5, 2, 30, -30, 5, 30]));
    assert_eq!(node.get(&format!("/v1/stock/BECHER?at={before}")).await["on_hand"], 35);

    // A warehouse still counts both names.
    import("stock", "sku,on_hand\nMUG,20\nCUP,4\n").await.unwrap();
    assert_eq!(node.get("/v1/stock/BECHER").await["on_hand"], 24);
    run("kit remove BOX").await;
    run("sku archive BOX").await;
    run("sku set WRAP --no-stock").await;
    run("kit set SET MUG=2 WRAP").await;
    assert_eq!(column(node, "/v1/stock?", "available").await, json!([22, 11, 0]));
    assert_eq!(column(node, "/v1/stock?archived=true&search=bo", "sku").await, json!(["BOX"]));
    run("cluster verify").await;
}
