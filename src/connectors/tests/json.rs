//! Promise: JSON is found between other text, `null` is an empty list, and no document takes more memory than its bound.

use parsing::ParseResult;
use parsing::json::{self, VALUES_MAX};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{ebay, woocommerce};

fn found(body: &str) -> Option<&str> {
    json::find(body.as_bytes()).map(|found| body[found].trim_end())
}

// These are the forms in which PHP, Xdebug, WordPress and caches print.
#[test]
fn json_is_found_between_warnings() {
    let before = [
        "",
        "\u{feff}",
        "\n\u{feff}\u{feff} ",
        "\nDeprecated: Return type of A::b($c = []) should be {x} in /a.php on line 3\n",
        "<br />\n<b>Warning</b>:  Undefined array key \"a\" in <b>/a.php</b> on line <b>1</b><br />\n",
        "<table><tr><td>{main}(  )</td></tr></table></font>\n",
        "<div><strong>WordPress database error:</strong> [Table 'a' doesn't exist]<br /></div>",
        "Array\n(\n    [0] => a\n)\n",
        "[26-Dec-2026 03:00:00 UTC] PHP Notice: a\n",
        "<script>var a = {\"b\":[]};</script>",
    ];
    let after = [
        "",
        "\n",
        "\nNotice: a [1] in b",
        "<br />\n<b>Notice</b>: a",
        "\n<!-- 0.1 s -->",
        "\u{feff}",
    ];
    for document in ["[]", r#"[{"id":1,"a":"<b>]\n"}]"#, "{\n  \"a\": [\n{}\n]\n}"] {
        for (before, after) in before.iter().flat_map(|one| after.map(|other| (one, other))) {
            let body = format!("{before}{document}{after}");
            assert_eq!(found(&body), Some(document), "{body}");
        }
    }
    assert_eq!(found(r#"test{"a":1}"#), Some(r#"{"a":1}"#));
    assert_eq!(found("\u{feff}true"), Some("true"));
}

// An empty list would be a shop without orders, and the end of a page would be taken for an order.
#[test]
fn no_json_is_taken_from_a_page_or_from_broken_json() {
    for body in [
        "",
        "<html><body>\n[]\n</body></html>",
        "<script>[]</script>",
        "<script>a(\n[]\n);</script>",
        "Fatal error: a is []",
        r#"[{"id":1},{"id":2}"#,
        "[{\"id\":1},\nWarning: a\n{\"id\":2}",
        "[]\n[1]\nNotice: a",
        &"[".repeat(1 << 20),
        &"[x".repeat(1 << 19),
    ] {
        assert_eq!(found(body), None, "{}", json::shortened(body));
    }
}

// The text goes to terminals and logs, and the JSON of a broken answer holds addresses.
#[test]
fn a_quote_is_clean() {
    let said = |body: &str| json::describe(body.as_bytes());
    let page = "<!doctype html><style>a{}</style><title>Wartung</title>\n<p>Bald  zurück\u{1b}[2J\u{202e}</p>";
    assert_eq!(said(page), "it is a web page that begins \"Wartung Bald zurück?[2J?\"");
    assert_eq!(said("Notice: a\n[{\"name\":\"Ann"), "it begins \"Notice: a\"");
    assert!(!said("{\"name\":\"Ann").contains("Ann"));
    assert!(said(&"a".repeat(9_999)).len() < 200);
    assert_eq!(said("\u{feff}\n"), "it is empty");
}

#[test]
fn values_are_counted_outside_texts_only() {
    assert_eq!(json::values(br#"[1,"a\",[{\\",{"b":2}]"#), 9);
    let list = |values: usize| format!("[{}0]", "0,".repeat(values - 2)).into_bytes();
    assert!(json::read::<Vec<u8>>(&list(VALUES_MAX)).is_ok());
    assert!(json::read::<Vec<u8>>(&list(VALUES_MAX + 1)).unwrap_err().contains("JSON values"));
    assert!(json::read::<Value>(&vec![b'{'; VALUES_MAX / 5]).unwrap_err().contains("JSON values"));
}

// One `null` for a list without entries would make a whole page unreadable.
#[test]
fn null_is_an_empty_list() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct Tree {
        name: Option<String>,
        parts: Vec<Self>,
    }
    let body = json!({ "name": "a", "other": [null], "parts": [{ "name": null, "parts": null }] });
    let tree = Tree { name: Some("a".into()), parts: vec![Tree { name: None, parts: Vec::new() }] };
    assert_eq!(json::read::<Tree>(body.to_string().as_bytes()).as_ref(), Ok(&tree));
    assert_eq!(json::shaped::<Tree>(&body), Ok(tree));
    assert_eq!(ebay::parser::poll::orders(br#"{"orders":null}"#).unwrap().records, []);
}

// All orders would count as deleted, or an order would give its units back.
#[test]
fn null_is_no_answer_and_no_lines_of_an_order() {
    assert!(woocommerce::parser::poll::ids(b"null").is_err());
    let order = br#"{"orderId":"1","lastModifiedDate":"2026-11-20T15:00:00Z","lineItems":null}"#;
    assert!(matches!(ebay::parser::poll::order(order).unwrap().understood, ParseResult::Dead(_)));
    let order = br#"{"id":1,"status":"processing","date_modified_gmt":"2026-11-20T15:00:00","line_items":null}"#;
    assert!(matches!(
        woocommerce::parser::poll::order(order, &woocommerce::parser::OrderSettings::default())
            .unwrap()
            .understood,
        ParseResult::Dead(_)
    ));
}
