//! Splits JSON into tokens, whether it is valid or not. Together, the tokens have all bytes of the input.

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// The start of an object or a list.
    Open,
    Close,
    /// The name of a member.
    Name,
    /// A value in quotes.
    Text,
    /// A value without quotes.
    Bare,
    /// A comma, a colon or white space.
    Separator,
}

pub(super) struct Token<'a> {
    pub(super) kind: TokenKind,
    /// The opening quote, if it has one.
    pub(super) before: &'a [u8],
    /// The bytes between the quotes, still escaped.
    pub(super) content: &'a [u8],
    /// The closing quote, if it has one.
    pub(super) after: &'a [u8],
}

pub(super) fn split(mut rest: &[u8]) -> impl Iterator<Item = Token<'_>> {
    let ends_word = |byte: &u8| b"{}[],:\"".contains(byte) || byte.is_ascii_whitespace();
    std::iter::from_fn(move || {
        let (kind, length) = match rest.split_first()? {
            (b'{' | b'[', _) => (TokenKind::Open, 1),
            (b'}' | b']', _) => (TokenKind::Close, 1),
            (b'"', text) => (TokenKind::Text, text_length(text)),
            (byte, _) if ends_word(byte) => (TokenKind::Separator, 1),
            _ => (TokenKind::Bare, rest.iter().position(ends_word).unwrap_or(rest.len())),
        };
        let quote = usize::from(kind == TokenKind::Text);
        let [before, content, after] =
            [quote, length, quote].map(|bytes| rest.split_off(..bytes).unwrap_or_default());
        let is_name = matches!(kind, TokenKind::Text | TokenKind::Bare)
            && rest.trim_ascii_start().starts_with(b":");
        Some(Token { kind: if is_name { TokenKind::Name } else { kind }, before, content, after })
    })
}

/// The bytes before the closing quote. A quote that the sender forgot to escape must not end the text: all later names
/// would be missed.
fn text_length(text: &[u8]) -> usize {
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        let rest = bytes.as_slice();
        if *byte == b'\\' {
            bytes.next();
        } else if *byte == b'"'
            && rest.trim_ascii_start().first().is_none_or(|next| b",:}]".contains(next))
        {
            return text.len() - rest.len() - 1;
        }
    }
    text.len()
}
