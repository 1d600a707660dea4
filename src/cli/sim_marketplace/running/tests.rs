use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;

use clap::Parser as _;

use sheets::{Document, FileOptions, Reading};

use super::*;
use crate::cli::sim_marketplace::items;
use config::Config;

#[derive(clap::Parser)]
struct Line {
    #[command(flatten)]
    options: SimulateArgs,
}

async fn start(kind: SimulatedKind, more: &[&str]) -> Running {
    let line = ["x", "--kind", kind.name()].into_iter().chain(more.iter().copied());
    let options = Line::parse_from(line).options;
    let shop = set_up(&options, items(&options).unwrap()).unwrap();
    Running::start(&options, shop).await.unwrap()
}

/// The printed config must be valid, because users paste it.
#[tokio::test]
async fn what_it_prints_connects_a_node() {
    for kind in SimulatedKind::value_variants() {
        let running = start(*kind, &["--items", "3", "--name", "my-shop"]).await;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        let mut file = std::fs::File::options();
        let mut file = file.create_new(true).write(true).mode(0o600).open(&path).unwrap();
        let channel = running.config("http://127.0.0.1:8080/webhooks");
        write!(file, "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"d\"\n[[channel]]\n{channel}")
            .unwrap();
        let config = Config::load(&path).unwrap_or_else(|faults| panic!("{faults}"));
        assert_eq!(
            (config.channels[0].name.as_str(), config.channels[0].kind.name()),
            ("my-shop", kind.name())
        );
        let (listings, mut reading) = (running.listings(), Reading::default());
        let file = Document::Text(listings.as_bytes());
        let rows =
            sheets::listings::read(file, FileOptions::default(), None, &mut reading).unwrap();
        assert_eq!((rows.len(), reading.bad), (3, 0), "{kind:?}");
        assert!(rows.iter().all(|row| row.channel == "my-shop"), "{kind:?}");
        let target = running.targets(&["http://127.0.0.1:8080/webhooks".into()]);
        let by_webhook = target[0].starts_with("http://127.0.0.1:8080/webhooks/my-shop");
        assert_eq!(by_webhook, *kind != SimulatedKind::Amazon, "{target:?}");
        running.shutdown().await;
    }
}

/// Users paste these lines into a shell. Amazon's refresh token has a `|`.
#[tokio::test]
async fn the_printed_command_survives_a_shell() {
    let running =
        start(SimulatedKind::Amazon, &["--name", "my-shop", "--no-target", "--untidy"]).await;
    let lines = running.connect_lines("http://127.0.0.1:1/webhooks/");
    let script =
        format!("stockraft() {{ echo \"$*\" \"$SIM_MY_SHOP_API_REFRESH_TOKEN\"; }}\n{lines}");
    let said = std::process::Command::new("sh").args(["-ec", &script]).output().unwrap();
    let said = String::from_utf8(said.stdout).unwrap();
    assert!(
        said.starts_with("channel connect my-shop --kind amazon --api base_url=http"),
        "{said}"
    );
    assert!(said.contains(" --set sqs.secret_access_key=env:SIM_MY_SHOP_SQS_SECRET_ACCESS_KEY "));
    assert!(said.ends_with(&format!(" {}\n", running.0.options().refresh_token)), "{said}");
    assert_eq!(running.0.open_orders().len(), 3);
    running.shutdown().await;
}

/// A typing error in a place must name its cause. Otherwise the shop would have other places than its user believes.
#[test]
fn a_wrong_place_is_refused() {
    let refused = |kind: &str, place: &str| {
        let line = ["x", "--kind", kind, "--items", "1", "--place", "7", "--place", place];
        let options = Line::parse_from(line).options;
        set_up(&options, items(&options).unwrap()).unwrap_err()
    };
    assert_eq!(
        refused("shopify", "two"),
        "--place two: \"SIM-001@two\": places of this kind are numbers"
    );
    assert!(refused("walmart", "").ends_with("the id of the place is empty"));
    assert!(refused("amazon", "7").ends_with("is named twice"));
    assert!(refused("odoo", "5").ends_with("the shop has this place already"));
    assert!(refused("ebay", "8").ends_with("shops of the kind ebay have one place"));
}

/// If an instruction had no effect, a user would test nothing.
#[tokio::test]
async fn it_does_as_it_is_told() {
    for kind in [SimulatedKind::Shopify, SimulatedKind::Amazon, SimulatedKind::Odoo] {
        let running = start(kind, &["--items", "1", "--quantity", "5"]).await;
        let obey = |line: &str| ShopInstruction::parse(line).and_then(|order| running.obey(order));
        assert_eq!(obey("sell SIM-001 2"), Ok(Vec::new()));
        assert!(obey("sell SIM-001 9").is_err() && obey("sell MUG 1").is_err());
        assert_eq!(obey("show"), Ok(vec!["SIM-001 3".to_owned()]));
        assert_eq!(
            obey("set SIM-001 8").and_then(|_| obey("show")),
            Ok(vec!["SIM-001 8".to_owned()])
        );
        assert!(obey("fault nothing 1").unwrap_err().contains("api-error"));
        assert!(obey("fault api-error 1").is_ok() && obey("outage slow 1").is_ok());
        assert!(running.summary().starts_with("1 orders"), "{}", running.summary());
        running.shutdown().await;
    }
}

/// A user who types `help` would otherwise get an error.
#[tokio::test]
async fn help_lists_the_commands() {
    let running = start(SimulatedKind::Shopify, &["--items", "1"]).await;
    let lines = running.obey(ShopInstruction::parse("help").unwrap()).unwrap();
    assert!(lines.iter().any(|line| line == "sell SKU UNITS"), "{lines:?}");
    running.shutdown().await;
}

/// A node refuses an Amazon listing without a supply source beside one that has it.
#[tokio::test]
async fn amazon_with_places_lists_only_these() {
    let running = start(SimulatedKind::Amazon, &["--items", "1", "--place", "7"]).await;
    assert_eq!(running.listings(), "sku,channel,id,location_id\nSIM-001,amazon,SIM-001,7\n");
    running.shutdown().await;
}

/// Without these instructions, a user could not see what a node does with the rest of an order's life.
#[tokio::test]
async fn orders_are_paid_shipped_and_sold_again() {
    let running = start(SimulatedKind::Woocommerce, &["--items", "1", "--quantity", "5"]).await;
    let obey = |line: &str| ShopInstruction::parse(line).and_then(|order| running.obey(order));
    let after = |line: &str, asked: &str| obey(line).and_then(|_| obey(asked)).unwrap().join("; ");
    let unpaid = after("checkout SIM-001 2", "orders");
    let (id, rest) = unpaid.split_once(' ').unwrap();
    assert_eq!(rest, "unpaid: SIM-001 2");
    assert!(obey("ship").is_err() && obey(&format!("ship {id}")).is_err());
    assert_eq!(after(&format!("pay {id}"), "orders"), format!("{id} paid: SIM-001 2"));
    let resold = after("resell", "orders");
    assert!(resold.ends_with(" paid: SIM-001 2") && !resold.starts_with(id), "{resold}");
    assert_eq!(after("ship", "orders"), "");
    assert_eq!(obey("flash 9"), Ok(vec!["3 orders without a webhook".to_owned()]));
    assert_eq!(after("overwrite 7", "show"), "SIM-001 7");
    assert!(obey("copy amazon 1 SIM-001 1").unwrap_err().contains("only shopify"));
    running.shutdown().await;
}
