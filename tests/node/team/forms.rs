//! Promise: the console accepts each form that it renders.

use serde_json::{Value, json};
use testkit::{Cluster, Node, TOKEN};

use crate::support::api::{send, upload};
use crate::support::console::Browser;

/// Opens a document, overwrites the values of some fields in order, and saves. `None` keeps a value.
async fn edit(browser: &Browser<'_>, reference: &str, typed: &[(&str, &[Option<&str>])]) {
    let path = format!("/console/receive?reference={reference}");
    let page = browser.send("GET", &path, String::new()).await.text();
    let (action, mut fields) = rendered_form(&page, "/console/receive/act?verb=edit");
    for (name, values) in typed {
        let named: Vec<_> = fields.iter_mut().filter(|(own, _)| own == name).collect();
        assert_eq!(named.len(), values.len(), "{name}: {page}");
        for ((_, value), new) in named.into_iter().zip(*values) {
            *value = new.unwrap_or(value);
        }
    }
    let form: Vec<_> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let response = browser.send("POST", &action, form.join("&")).await;
    assert_eq!(response.status, 303, "{form:?}: {}", response.text());
}

/// The address and the fields of the form whose address has a prefix. A `select` has its first option.
fn rendered_form<'a>(page: &'a str, prefix: &str) -> (String, Vec<(&'a str, &'a str)>) {
    let attribute = |tag: &'a str, name: &str| {
        tag.split_once(&format!(" {name}=\"")).and_then(|(_, rest)| rest.split('"').next())
    };
    let form = &page[page.find(&format!(" action=\"{prefix}")).unwrap()..];
    let form = form.split_once("</form>").unwrap().0;
    let mut fields = Vec::new();
    let mut tags = form.split('<');
    while let Some(tag) = tags.next() {
        let Some(name) = attribute(tag, "name") else { continue };
        let with_value = if tag.starts_with("select") { tags.next().unwrap() } else { tag };
        fields.push((name, attribute(with_value, "value").unwrap_or_default()));
    }
    (attribute(form, "action").unwrap().replace("&amp;", "&"), fields)
}

/// The SKU, the location and the ordered units of each line.
async fn lines(node: &Node, reference: &str) -> Value {
    let page = node.get(&format!("/v1/documents/lines?reference={reference}")).await;
    let lines = page["items"].as_array().unwrap().iter();
    lines.map(|line| json!([line["sku"], line["location"], line["ordered"]])).collect()
}

// Each line repeats the same fields. If one of them were read as a single field, only a document of one line could be saved.
#[tokio::test(flavor = "multi_thread")]
async fn documents_with_several_lines_are_edited() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let stock = "sku,location,on_hand\nMUG,main,100\nCUP,main,100\nJUG,main,100\nJUG,north,1\nJUG,south,1\n";
    upload(node, "/v1/imports/stock", stock).await;
    let browser = Browser::sign_in(node, TOKEN).await;
    for (reference, origin, second) in [
        ("PO-1", None, "south"),
        ("T-1", Some("main"), "south"),
        ("PO-2", None, "north"),
        ("T-2", Some("main"), "north"),
    ] {
        let request = json!({ "reference": reference, "action": "create", "from_location": origin, "lines": [
            { "sku": "CUP", "location": "north", "quantity": 7 },
            { "sku": "MUG", "location": second, "quantity": 5 },
        ] });
        send(node, "POST", "/v1/documents/actions", &request).await;

        edit(&browser, reference, &[("units", &[None, Some("9"), None])]).await;
        assert_eq!(lines(node, reference).await, json!([["CUP", "north", 7], ["MUG", second, 9]]));

        let added = [None, None, Some("JUG")];
        edit(&browser, reference, &[("sku", &added), ("units", &[Some("4"), None, Some("2")])])
            .await;
        let expected = json!([["CUP", "north", 4], ["JUG", "north", 2], ["MUG", second, 9]]);
        assert_eq!(lines(node, reference).await, expected);
    }

    // One product goes to two locations.
    for reference in ["PO-1", "T-1"] {
        let (sku, location) = ([None, None, None, Some("CUP")], [None, None, None, Some("south")]);
        let units = [None, None, None, Some("3")];
        edit(&browser, reference, &[("sku", &sku), ("location", &location), ("units", &units)])
            .await;
        edit(&browser, reference, &[("units", &[None, Some("6"), None, None, None])]).await;
        let expected = json!([
            ["CUP", "north", 4],
            ["CUP", "south", 6],
            ["JUG", "north", 2],
            ["MUG", "south", 9]
        ]);
        assert_eq!(lines(node, reference).await, expected);
    }
    assert_eq!(node.get("/v1/stock/CUP").await["locations"]["main"]["on_hand"], 100 - 10 - 4);
}
