//! Checks the words in which merchants read errors.

use serde_json::json;

use crate::wording::labelled;
use schema::Named as _;
use schema::conditions::Code;
use schema::errors::{CodedError, decode, decode_each, worded, worded_each};
use types::errors::{self, ErrorCode};

/// Words an error from its codes alone.
fn shown(text: &str) -> String {
    worded("", &decode(text))
}

// An ambiguous text or a misspelt placeholder would be noticed only when its rare error occurs.
#[test]
fn each_code_is_decoded_and_worded_without_commands() {
    for &code in ErrorCode::ALL {
        let parts = code.text().split(['{', '}']).zip([false, true].into_iter().cycle());
        let filled = parts.map(|(part, is_parameter)| match is_parameter {
            true if part.ends_with(":?") => "\"7\"",
            true => "7",
            false => part,
        });
        let text = format!("MUG: {} (since today)", filled.collect::<String>());
        let found = decode(&text);
        assert!(found.len() == 1 && found[0].code == code, "{text}: {found:?}");
        assert!(found[0].parameters.values().all(|value| value == "7"), "{found:?}");
        let words = shown(&text);
        assert!(words.starts_with("MUG: ") && words.ends_with(" (since today)"), "{text}: {words}");
        for technical in ["`", "_", "--", "stockraft ", " kit", " book", " channel", " ledger"] {
            assert!(!words.contains(technical), "{words}");
        }
    }
}

// The console has no page or button with these names.
#[test]
fn no_alert_uses_the_terms_of_the_command_line() {
    for &code in Code::ALL {
        for text in [code.spec().text, code.spec().cure] {
            for term in [" channel", " node", " ledger", " drift", " push", "shadow", "dead letter"]
            {
                assert!(!text.contains(term), "{text}");
            }
        }
    }
}

// A SKU comes from a shop. A merchant must find it again, whatever it contains.
#[test]
fn a_name_stays_as_it_is() {
    for sku in ["First aid kit", "5\" \\ <{sku}>\n\u{202e}ö", ErrorCode::BundlesNested.text()] {
        let text = errors::sku_exists(sku);
        assert_eq!(
            json!(decode(&text)),
            json!([{ "code": "sku_exists", "parameters": { "sku": sku } }])
        );
        assert_eq!(shown(&text), format!("{sku:?} is a SKU already"));
    }
    let words = shown(&errors::order_number_reused(1, "eu", "1001"));
    assert!(words.ends_with("Under Orders, close order 1001 as shipped or cancelled"), "{words}");
}

// An import names many errors, with and without codes.
#[test]
fn several_errors_keep_their_order_and_context() {
    let texts = [
        format!("a.csv:2: {}", ErrorCode::SkuStockless.text()),
        "a.csv:3: \"sewing kit\" is unknown".into(),
        format!("a.csv:4: {}", errors::too_many_bundles("MUG", 9)),
    ];
    let expected = [
        "a.csv:2: the SKU has no stock",
        &texts[1],
        "a.csv:4: \"MUG\" is a part of 9 bundles already",
    ];
    assert_eq!(worded_each(&texts, &decode_each(&texts)), expected);
    assert_eq!(shown(&texts.join("\n")), expected.join("\n"));
    assert!(decode_each(&texts[1..2]).is_empty());
}

// The table does not write these texts, so they could change without it.
#[test]
fn errors_of_connections_have_codes() {
    assert_eq!(decode(&runtime::http::untrusted_ca("expired"))[0].code, ErrorCode::CaUntrusted);
    assert_eq!(
        shown(&std::io::Error::from_raw_os_error(2).to_string()),
        "No such file or directory"
    );
}

// An error may have no code, or one whose parameters are missing.
#[test]
fn an_error_without_a_known_code_keeps_its_text() {
    let text = errors::sku_exists("MUG");
    assert_eq!(worded(&text, &[]), text);
    for code in ["flood", "sku_exists"] {
        let error: CodedError = client::read(&json!({ "code": code, "parameters": {} })).unwrap();
        assert_eq!(worded(&text, &[error]), text);
    }
}

// A host name or a plain word may look like a key.
#[test]
fn only_a_whole_key_is_labelled() {
    assert_eq!(
        labelled("Check api.base_url, and set `poll.every`.\nBoth sites use api.login.example."),
        "Check the shop's address, and set “Poll interval”.\nBoth sites use api.login.example."
    );
}

// These refusals have no code, and a SKU may contain an operator's term.
#[test]
fn a_stored_refusal_names_servers() {
    assert_eq!(labelled("a node holds \"mesh node\""), "a server holds \"mesh node\"");
}
