//! The API's sentences in a merchant's words.
//!
//! The API names cures as commands and flags. Here they become the names of pages and buttons. A command without a place
//! in the console stays as it is, and so does all that is quoted.

/// The beginnings of commands, and their places in the console.
const COMMANDS: [(&str, &str); 13] = [
    ("stockraft channel connect", "“Connection”"),
    ("stockraft channel listings", "“Link listings”"),
    ("stockraft channel link", "“Link listings”"),
    ("stockraft channel live", "“Go live”"),
    ("stockraft channel open", "“Sell again”"),
    ("stockraft channel push ", "“Check all quantities”"),
    ("stockraft channel resume", "“Update again”"),
    ("stockraft channel status", "the shop's page"),
    ("stockraft change list", "“Changes”"),
    ("stockraft drift list", "“Needs you”"),
    ("stockraft policy", "“Rules”"),
    ("sku merge", "“Merge”"),
    ("stock receive --file", "“Receive”"),
];

/// Whole words, and their replacements. The first that fits counts.
const PHRASES: [(&str, &str); 24] = [
    ("stockraft drift list", "see “Needs you”"),
    ("stockraft channel", "stockraft channel"),
    ("no units on hand and no listing change", "no quantity changes"),
    ("--locations", "“Locations”"),
    ("--new-skus", "“Create unknown SKUs”"),
    ("--skip-bad", "“Leave out wrong rows”"),
    ("--sheet", "“Sheet”"),
    ("--location", "“Location”"),
    ("give it a name with --delivery", "choose “A further delivery”"),
    ("pass --replace", "choose “All that has arrived”"),
    ("into shadow mode", "to being only watched"),
    ("in shadow mode", "only watched"),
    ("in shadow", "only watched"),
    ("is paused", "is not updated"),
    ("channel", "shop"),
    ("channels", "shops"),
    ("drift", "difference"),
    ("policy", "rule"),
    ("policies", "rules"),
    ("buffer", "number kept back"),
    ("level", "quantity"),
    ("levels", "quantities"),
    ("pushes", "updates"),
    ("pushed", "sent"),
];

/// An example of this flag runs to the end of its line.
const COLUMN_EXAMPLES: [&str; 2] = ["as in --columns", "with --columns"];

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '-' | '_' | '/' | '=')
}

/// The bytes of the quotation with which a text begins. A backslash guards the next character.
fn quotation(text: &str, quote: char) -> Option<usize> {
    let mut letters = text.strip_prefix(quote)?.char_indices();
    while let Some((at, letter)) = letters.next() {
        if letter == quote {
            return Some(at + 2);
        } else if letter == '\\' {
            letters.next();
        }
    }
    None
}

/// The bytes at the beginning of a text that are taken as one piece, and their replacement.
fn piece(text: &str, begins_word: bool) -> Option<(usize, &str)> {
    if let Some(length) = quotation(text, '"').or_else(|| quotation(text, '`')) {
        let quoted = text.get(..length)?;
        let command = quoted.strip_prefix('`').unwrap_or_default();
        let place = COMMANDS.iter().find(|(known, _)| command.starts_with(known));
        return Some((length, place.map_or(quoted, |(_, place)| place)));
    }
    if COLUMN_EXAMPLES.iter().any(|example| text.starts_with(example)) {
        return Some((text.find('\n').unwrap_or(text.len()), "under “Columns”"));
    }
    // A dot within a word is that of a file's name.
    let ends_word = |rest: &str| !rest.trim_start_matches('.').starts_with(is_in_word);
    let fits = |phrase: &str| begins_word && text.strip_prefix(phrase).is_some_and(ends_word);
    PHRASES.iter().find(|(phrase, _)| fits(phrase)).map(|(phrase, words)| (phrase.len(), *words))
}

/// A sentence of the API for a merchant.
pub(crate) fn plain(text: &str) -> String {
    let (mut words, mut rest) = (String::new(), text);
    while let Some(letter) = rest.chars().next() {
        let taken = piece(rest, !words.ends_with(is_in_word));
        match taken {
            Some((_, replacement)) => words.push_str(replacement),
            None => words.push(letter),
        }
        rest =
            rest.get(taken.map_or(letter.len_utf8(), |(length, _)| length)..).unwrap_or_default();
    }
    words
}

/// Like [`plain`], with a capital letter if it begins with a word, and a full stop.
pub(crate) fn sentence(text: &str) -> String {
    let mut words = plain(text);
    let first = words.split(' ').next().unwrap_or_default().trim_end_matches([',', ':']);
    if first.bytes().all(|byte| byte.is_ascii_lowercase()) {
        words.get_mut(..1).map(str::make_ascii_uppercase);
    }
    if !words.ends_with(['.', '?', '!']) {
        words.push('.');
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    // A merchant has no command line, and must find a SKU or a file under its own name.
    #[test]
    fn cures_name_buttons_and_names_stay() {
        for (api, shown) in [
            (
                "it is in shadow mode: `stockraft channel live my-channel` ends that",
                "It is only watched: “Go live” ends that.",
            ),
            (
                r#"levels.csv:3: there is no SKU "a \" channel"; --new-skus creates it"#,
                r#"levels.csv:3: there is no SKU "a \" channel"; “Create unknown SKUs” creates it."#,
            ),
            (
                "name them as in --columns sku=Item\n2 levels at b2b-channel",
                "Name them under “Columns”\n2 quantities at b2b-channel.",
            ),
            (
                "run `stockraft channel place a 1 LOCATION`",
                "Run `stockraft channel place a 1 LOCATION`.",
            ),
            ("5\" größer", "5\" größer."),
        ] {
            assert_eq!(sentence(api), shown);
        }
    }
}
