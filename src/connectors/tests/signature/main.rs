//! Promise: a signature is accepted exactly if it was made with a known secret or key over the raw bytes.
//!
//! `SIGNATURE_VECTORS` may name another file with the shape of `vectors.json`. Unknown schemes in it
//! are counted and printed.
//!
//! This is a separate program, so that `make test-planted` can build it without the unit tests of all crates.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod faults;
mod rules;
mod sns;
#[path = "../support.rs"]
mod support;

use parsing::signature::{MissingKey, Scheme};
use serde_json::{Value, json};
use stockraft_connectors::{ebay, shopify, walmart, woocommerce};

use crate::support::{Sent, VECTORS, cases, file};

fn vectors() -> (String, Value) {
    let path = std::env::var("SIGNATURE_VECTORS").unwrap_or_else(|_| VECTORS.into());
    let file = file(&path);
    (path, file)
}

/// Our decision if a scheme leaves a choice, or `None` if the choice is not known here.
fn policy(family: &str, name: &str) -> Option<bool> {
    match (family, name) {
        // Shopify's own library also refuses an empty body. GitHub writes lower case.
        ("shopify", "empty_body") | ("github_style", "policy_upper_hex") => Some(false),
        // The case is named after the other alphabet, but its text has none of the characters that differ.
        ("shopify", "policy_base64url_alphabet") => Some(true),
        _ => None,
    }
}

// An implementation that is nearly right refuses real deliveries or accepts forged ones. Examples are hex instead of
// base64, a prefix of the code, a body that was encoded again, only the newest secret, or a key that the sender
// chose.
#[test]
fn published_vectors_are_judged_as_they_say() {
    let (path, file) = vectors();
    let (mut judged, mut left) = (0, 0);
    for (family, vectors) in file["schemes"].as_object().unwrap() {
        let Some(cases) = cases(family, vectors) else {
            let count = vectors["vectors"].as_array().map_or(0, Vec::len);
            println!("{family}: unknown here, {count} vectors left out");
            continue;
        };
        println!("{family}: {} vectors", cases.len());
        for case in cases {
            let accepted = case.accepted();
            let expected = match case.expect.as_str() {
                "accept" => true,
                "reject" => false,
                "policy" => {
                    let Some(expected) = policy(family, &case.name) else {
                        println!("{family} {}: a choice, accepted: {accepted}", case.name);
                        left += 1;
                        continue;
                    };
                    expected
                }
                other => panic!("{family} {}: what is {other:?}?", case.name),
            };
            assert_eq!(
                accepted, expected,
                "{family} {}: {} {:?}",
                case.name, case.why, case.scheme
            );
            judged += 1;
        }
    }
    println!("{judged} vectors judged, {left} left as a choice");
    assert!(judged > 0, "nothing to judge in {path}");
    assert!(path != VECTORS || judged == 91, "the file has other vectors: {judged}");
}

// With the three parts in the wrong order, or with an extra slash, eBay never enables the endpoint.
#[test]
fn challenges_are_answered_as_published() {
    let (_, file) = vectors();
    let challenges = file["schemes"]["ebay"]["challenge_vectors"].as_array();
    for challenge in challenges.unwrap_or(&Vec::new()) {
        let text = |field: &str| challenge[field].as_str().unwrap();
        let response = crate::ebay::parser::signature::challenge(
            text("challenge_code"),
            text("verification_token"),
            text("endpoint"),
        );
        let published = challenge["response_body"]["challengeResponse"].as_str().unwrap();
        let expected = match text("expect") {
            "match" => true,
            "mismatch" => false,
            other => panic!("what is {other:?}?"),
        };
        assert_eq!(response == published, expected, "{challenge}");
    }
}

// A gap in the rule would let a stranger name the certificate for their own signature.
#[test]
fn published_certificate_urls_are_judged_as_they_say() {
    let (_, file) = vectors();
    let none = Vec::new();
    let urls = file["schemes"]["aws_sns"]["cert_url_cases"].as_array().unwrap_or(&none);
    for case in urls {
        let url = case["url"].as_str().unwrap();
        // Use a topic in the region that the URL seems to name, so that the region does not decide the result.
        let region = url.split('.').nth(1).filter(|part| !part.is_empty()).unwrap_or("us-east-1");
        let topic =
            format!("arn:aws:sns:{}:123456789012:bridge", region.split('/').next().unwrap());
        let body = json!({
            "Type": "Notification", "MessageId": "1", "TopicArn": topic, "Message": "",
            "Timestamp": "1970-01-01T00:00:00Z", "SignatureVersion": "2", "Signature": "",
            "SigningCertURL": url,
        });
        let scheme = Scheme::sns(&[&topic], 0, false).unwrap();
        let wanted = Sent::new(body.to_string().as_bytes()).wanted(&scheme);
        let accepted = match wanted {
            Ok(Some(MissingKey::Sns(wanted))) => {
                assert!(wanted.eq_ignore_ascii_case(url), "{wanted} is not {url}");
                true
            }
            other => other.is_ok(),
        };
        let expected = match case["expect"].as_str().unwrap() {
            "accept" => true,
            "reject" => false,
            other => panic!("what is {other:?}?"),
        };
        assert_eq!(accepted, expected, "{url}");
    }
}
