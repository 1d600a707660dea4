//! Promise: the checks of each kind apply to the channels of a config file.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use crate::Config;

const SECRET: &str = "a-secret-of-a-test-that-is-long-enough";

fn faults(api: &str) -> Vec<String> {
    faults_of("shopify", &format!("api = {{ token = \"file:/dev/null\", {api} }}"))
}

fn faults_of(kind: &str, keys: &str) -> Vec<String> {
    let text = format!(
        "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
         [[channel]]\nname = \"a\"\nkind = \"{kind}\"\nsecrets = [\"file:/dev/null\"]\n{keys}\n"
    );
    let faults = Config::parse(&text, Path::new("F")).unwrap_err();
    let said = faults.all().iter().map(|fault| fault.message.clone());
    said.filter(|message| !message.contains("a secret has")).collect()
}

// With an older version every push would fail. A host whose name begins like loopback may be anywhere, and the
// token would be sent there in clear text.
#[test]
fn an_api_that_cannot_be_pushed_to_is_a_fault() {
    let url = |url: &str| format!("base_url = \"{url}\", location_id = \"gid://l/1\"");
    for good in ["https://a.example", "http://127.0.0.1:9", "http://[::1]:9", "http://localhost"] {
        assert_eq!(faults(&url(good)), Vec::<String>::new(), "{good}");
    }
    let evil = ["http://127.0.0.1.evil.example.com", "http://localhost.example", "http://10.0.0.1"];
    for bad in evil.iter().chain(&["ftp://localhost", "https://", "no url"]) {
        let said = faults(&url(bad)).concat();
        assert!(said.contains("api.base_url: "), "{bad}: {said}");
    }
    let said = faults("base_url = \"http://u:pass-word@a.example\"").concat();
    assert!(said.contains("api.base_url: ") && !said.contains("pass-word"), "{said}");
    let version = |version: &str| {
        let good = url("https://a.example");
        faults(&format!("{good}, version = \"{version}\"")).concat()
    };
    assert_eq!(version("2026-07") + &version("2031-01"), "");
    assert!(version("2026-01").contains("or later"));
    for bad in ["unstable", "2026-13", "2026-7", "20260-07", "2026-+7"] {
        assert!(version(bad).contains("a year and month"), "{bad}");
    }
}

// An Odoo manages its own stock, and a push there changes a company's books. A cluster that already pushes to one
// must continue, although its nodes' config files never had `push`.
#[test]
fn an_erp_is_pushed_to_only_where_somebody_says_so() {
    let told = |kind: &str, keys: &str| {
        let text = format!(
            "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
             [[channel]]\nname = \"a\"\nkind = \"{kind}\"\nsecrets = [\"{SECRET}\"]\n{keys}\n"
        );
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        let mut file = std::fs::File::options();
        let mut file = file.create_new(true).write(true).mode(0o600).open(&path).unwrap();
        file.write_all(text.as_bytes()).unwrap();
        let config = Config::load(&path).unwrap_or_else(|faults| panic!("{faults}"));
        let channel = &config.channels[0];
        (channel.definition(0).pushes, channel.can_push())
    };
    let odoo = format!(
        "odoo = {{ locations = {{ 5 = \"main\" }} }}\n\
         api = {{ base_url = \"https://a.example\", token = \"{SECRET}\" }}"
    );
    assert_eq!(told("odoo", &odoo), (false, true));
    assert_eq!(told("odoo", &format!("push = true\n{odoo}")), (true, true));
    assert_eq!(told("odoo", &format!("push = false\n{odoo}")), (false, false));
    let shop = format!("api = {{ base_url = \"https://a.example\", token = \"{SECRET}\" }}");
    assert_eq!(told("shopify", &shop), (true, true));
}

// An adapter that cannot verify the sender would accept quantities from anybody, or from nobody.
#[test]
fn requests_to_an_adapter_are_signed() {
    let said = |secret: &str, keys: &str| {
        let text = format!(
            "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
             [[channel]]\nname = \"a\"\nkind = \"generic\"\nsecrets = [\"file:secret\"]\n{keys}\n"
        );
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("secret"), secret).unwrap();
        let path = dir.path().join("node.toml");
        Config::parse(&text, &path).map(|config| config.channels[0].definition(0)).map_err(
            |faults| faults.all().iter().map(|fault| fault.message.clone()).collect::<String>(),
        )
    };
    let (shared, public) = (
        "whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0",
        "whpk_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
    );
    let api = "api = { base_url = \"https://shop.example/stockraft\" }";
    let of = |definition: types::channel::Definition| {
        (definition.pushes, definition.fetches, definition.compares)
    };
    assert_eq!(said(shared, api).map(of), Ok((true, true, true)));
    assert_eq!(said(shared, &format!("push = false\n{api}")).map(of), Ok((false, true, false)));
    assert_eq!(said(shared, "").map(of), Ok((false, false, false)));
    assert_eq!(said(public, "").map(of), Ok((false, false, false)));
    assert!(said(public, api).unwrap_err().contains("whsec_"));
    let github = format!("verify = {{ scheme = \"github\" }}\n{api}");
    assert!(said(shared, &github).unwrap_err().contains("Leave out verify"));
    let token = "api = { base_url = \"https://a.example\", token = \"file:secret\" }";
    assert!(said(shared, token).unwrap_err().contains("has no such key"));
}

// Odoo's webhooks do not say to whose sale a move belongs. Without polls, its shipped units would stay in stock.
#[test]
fn mirrored_sales_without_polls_are_a_fault() {
    let said = |mirrored: &str, keys: &str| {
        let odoo = format!("{{ locations = {{ 8 = \"main\" }}, mirrored = {{ {mirrored} }} }}");
        faults_of("odoo", &format!("odoo = {odoo}\n{keys}")).concat()
    };
    let api = "api = { base_url = \"https://a.example\", token = \"file:/dev/null\" }\n";
    let never = format!("{api}poll = {{ every = \"0s\" }}");
    let marked = "client_order_ref = \"SHOP-\"";
    assert_eq!(said("", "") + &said("", &never) + &said(marked, api), "");
    assert!(said(marked, "").contains("needs api and polls"));
    assert!(said(marked, &never).contains("needs api and polls"));
    assert!(said("\"partner_id.name\" = \"Shop\"", api).contains("no field"));
}

// Apps of Shopify's made since 2026 have no token to write down; a channel with neither would be pushed to in vain.
#[test]
fn a_shopify_app_has_a_token_or_an_id_and_a_secret() {
    let faults = |keys: &str| {
        let text = format!(
            "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\
             [[channel]]\nname = \"a\"\nkind = \"shopify\"\nsecrets = [\"file:/dev/null\"]\n\
             api = {{ base_url = \"https://a.example\", {keys} }}\n"
        );
        let faults = Config::parse(&text, Path::new("F")).unwrap_err();
        let said = faults.all().iter().map(|fault| fault.message.clone());
        said.filter(|message| !message.contains("a secret has")).collect::<Vec<_>>().concat()
    };
    assert_eq!(faults("token = \"file:/dev/null\""), "");
    assert_eq!(faults("client_id = \"app\", client_secret = \"file:/dev/null\""), "");
    for missing in ["version = \"2026-04\"", "client_id = \"app\""] {
        assert!(faults(missing).contains("client_id and client_secret"), "{missing}");
    }
}
