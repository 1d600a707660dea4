//! The names that merchants see for settings, mapping columns and commands.
//!
//! An error names a setting by its key, which the command line and the config file need. The console and mail show the
//! label of its field instead.

/// The labels of fields that are the same wherever they appear.
const LABELS: [(&str, &str); 15] = [
    ("api.location_id", "Channel location ID"),
    ("api.refresh_token", "Refresh token"),
    ("api.ru_name", "RuName"),
    ("api.seller_id", "Merchant token"),
    ("api.version", "API version"),
    ("credential_ends", "Expiry date"),
    ("failover_after", "Webhook failover delay"),
    ("orders.cancelled", "Cancelled statuses"),
    ("orders.hold", "Hold stock time"),
    ("orders.shipped", "Shipped statuses"),
    ("poll.every", "Poll interval"),
    ("poll.reach", "Order history"),
    ("sites", "Other shop addresses"),
    ("sqs.queue_url", "URL of the SQS queue"),
    ("webhook_url", "Public address of stockraft"),
];

/// Descriptions of the settings that each kind labels in its own way, and the controls that stand for flags.
const DESCRIPTIONS: [(&str, &str); 18] = [
    ("--challenge", "“Enable a new keyset”"),
    ("--consent", "“Get the key from the shop”"),
    ("--private-redirects", "“Allow private redirects”"),
    ("api.alert_email", "the email address for alerts"),
    ("api.base_url", "the shop's address"),
    ("api.client_secret", "the client secret"),
    ("api.database", "the database"),
    ("api.login", "the login"),
    ("api.redirect_url", "the redirect URL"),
    ("api.token", "the API key"),
    ("api.token_url", "the token URL"),
    ("ingest.max_file", "the server's file size limit"),
    ("listen.public_urls", "a server's public address"),
    ("outgoing.plain_http", "the server's list of plain HTTP hosts"),
    ("rate.per_day", "the daily rate limit"),
    ("sells_from", "“It sells from”"),
    ("sqs.access_key_id", "the AWS access key"),
    ("sqs.secret_access_key", "the AWS secret access key"),
];

/// Phrases of errors, each with its wording for merchants. `{}` stands for one word, which is left out.
///
/// A phrase never includes a plain first word of its error, because the console capitalises that word.
#[rustfmt::skip]
const PHRASES: &[(&str, &str)] = &[
    // Mapping columns. A listings file accepts these headings.
    ("set product_type in the SKU's listing", "upload a listings file with its “Product type” under Changes"),
    ("its supply source as location_id", "its supply source as “Location ID” in a listings file"),
    ("offer_id must be of a published", "the “Offer ID” of its link must be that of a published"),
    ("map it by its SKU and offer_id, without api", "upload a listings file under Changes, with its eBay SKU as “ID” and its “Offer ID”"),
    (", or its api must be trading", ", unless it is linked as a Seller Hub listing"),
    (", a variation with its parent_id", ". In a listings file, a variation also needs its “Parent ID”"),
    ("parent_id is a number", "“Parent ID” in a listings file must be a number"),
    // Commands and keys of the config file
    ("`test = true` allows it", "use a public address, or ask an operator to allow this one"),
    ("Run `stockraft cluster rotate`, or replace the authority", "Rotate the cluster's keys, or replace the CA"),
    ("Check peer_tls.ca_key and", "Check the CA's key file and"),
    ("peer_tls.ca_key in place of cert and key, or rotate with --keep-ca", "the CA's key in place of a certificate, or keep the CA when you rotate"),
    ("`stockraft cert node --id {}` makes one", "issue one"),
    ("Name its certificate in outgoing.ca of the node's config, or for a command in --ca or SSL_CERT_FILE", "An operator can add it to the server's trusted CAs"),
    ("Run `stockraft cluster import-key FILE`, or `stockraft channel connect {}` with the credentials", "Enter the credentials again, or import the cluster key"),
    ("until `stockraft cluster activate`", "until an operator activates it"),
    ("`stockraft channel open {}`", "you reopen it"),
    ("`stockraft channel count {}` takes the ERP's quantities", "count it, or accept the ERP's quantity"),
    // Replies that the cluster stores
    ("odd_line: the order", "The order"),
    ("too_large: ", "Too large: "),
    ("too_old: ", "Too old: "),
    ("number_reused: ", "Reused order number: "),
    ("book it by hand", "record it by hand"),
    ("book them by hand", "record them by hand"),
    ("The new order is booked", "The new order is recorded"),
    ("Say what became of them: stockraft order close {} ", "Under Orders, close order "),
    (" --as shipped|cancelled", " as shipped or cancelled"),
    (" kit has no stock of its own", " bundle has no stock of its own"),
    ("kits are nested", "bundles are nested"),
    (" kit takes a part", " bundle takes a part"),
    (" is a kit, and ", " is a bundle, and "),
    (" is a kit: say ", " is a bundle: say "),
    (" that kit first", " that bundle first"),
    (", or remove the kit", ", or remove the bundle"),
    (" kits already", " bundles already"),
];

/// The text with `wording` in place of each occurrence of `phrase`.
fn reworded(text: &str, phrase: &str, wording: &str) -> String {
    let Some((start, end)) = phrase.split_once("{}") else { return text.replace(phrase, wording) };
    let mut parts = text.split(start);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let found = part.split_once(end).filter(|(word, _)| !word.contains(char::is_whitespace));
        result.extend(found.map_or([start, part], |(_, rest)| [wording, rest]));
    }
    result
}

/// The label of a setting's field.
#[must_use]
pub fn label(key: &str) -> Option<&'static str> {
    LABELS.iter().find(|(known, _)| *known == key).map(|(_, label)| *label)
}

/// The text in a merchant's words, with a label in place of each key. A key that is also a plain word stays.
#[must_use]
pub fn labelled(text: &str) -> String {
    let replace = |word: &str| {
        let written = word.trim_matches(|c: char| c.is_whitespace() || "().,:;".contains(c));
        let key = written.trim_matches('`');
        let described = DESCRIPTIONS.iter().find(|(known, _)| *known == key);
        match (label(key), described) {
            (Some(name), _) if key.contains(['.', '_']) => {
                word.replace(written, &format!("“{name}”"))
            }
            (_, Some((_, description))) => word.replace(written, description),
            _ => word.to_owned(),
        }
    };
    let text =
        PHRASES.iter().fold(reworded(text, " (os error {})", ""), |text, (phrase, wording)| {
            reworded(&text, phrase, wording)
        });
    text.split_inclusive(char::is_whitespace).map(replace).collect()
}

/// An error without its closing advice to run a command that the console has a control for.
///
/// The cluster stores its replies, so their texts cannot change.
#[must_use]
pub fn without_command(error: &str) -> &str {
    const COMMANDS: [&str; 3] = ["stockraft channel ", "stockraft sku ", "`sku "];
    let last_line = error.rfind('\n').unwrap_or(0);
    let command = COMMANDS.iter().filter_map(|command| error.rfind(command)).max();
    let cause = command.and_then(|at| {
        let before = error.get(last_line..at)?;
        let end = before.rfind("; ").max(before.rfind(". ")).or_else(|| before.rfind(": "))?;
        error.get(..last_line + end)
    });
    cause.unwrap_or(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_cause_without_its_command() {
        for (cause, advice) in [
            ("it is connected already", ". To change its settings: stockraft channel connect eu"),
            ("MUG: the SKU has no stock", "; `stockraft sku set --stock` changes that"),
            ("choose the opening count first", ": `stockraft channel connect eu`"),
            ("the key is missing: run `stockraft cluster import-key FILE`", ""),
            ("MUG exists; `sku merge` joins them\nCUP is unknown", ""),
        ] {
            assert_eq!(without_command(&[cause, advice].concat()), cause);
        }
    }

    // An earlier phrase or a key could break up a later phrase.
    #[test]
    fn each_phrase_is_reworded_wherever_it_occurs() {
        for (phrase, wording) in PHRASES {
            let error = phrase.replace("{}", "eu");
            assert_eq!(labelled(&format!("{error}\n{error}")), format!("{wording}\n{wording}"));
        }
    }

    /// The other Rust source below a path, with continued strings joined.
    fn source(path: &std::path::Path) -> String {
        if let Ok(entries) = path.read_dir() {
            entries.map(|entry| source(&entry.unwrap().path())).collect()
        } else if path.extension().is_some_and(|of| of == "rs") && !path.ends_with("labels.rs") {
            std::fs::read_to_string(path).unwrap().split("\\\n").map(str::trim_start).collect()
        } else {
            String::new()
        }
    }

    // If an error is reworded without its phrase, merchants see its command again.
    #[test]
    fn each_phrase_is_part_of_an_error() {
        let source = source("..".as_ref());
        let parts = PHRASES.iter().flat_map(|(phrase, _)| phrase.split("{}"));
        assert_eq!(parts.filter(|part| !source.contains(part)).collect::<Vec<_>>(), [""; 0]);
    }

    #[test]
    fn rewording_keeps_order_numbers_and_names() {
        assert_eq!(
            labelled(
                "Say what became of them: stockraft order close eu 1001 --as shipped|cancelled"
            ),
            "Under Orders, close order 1001 as shipped or cancelled"
        );
        assert_eq!(labelled("Connection refused (os error 111)."), "Connection refused.");
        for text in ["First aid kit", "the column parent_id", "until `stockraft channel open a b`"]
        {
            assert_eq!(labelled(text), text);
        }
    }

    // A host name or a plain word may look like a key.
    #[test]
    fn only_a_whole_key_is_replaced() {
        assert_eq!(
            labelled(
                "Check api.base_url, and set `poll.every`.\nBoth sites use api.login.example."
            ),
            "Check the shop's address, and set “Poll interval”.\nBoth sites use api.login.example."
        );
    }
}
