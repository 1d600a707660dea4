//! The fields of a query and a form. They are decoded once, and their number is bounded.

use axum::http::StatusCode;
use serde::de::value::{Error, MapDeserializer, StrDeserializer};
use serde::de::{DeserializeOwned, Deserializer, Error as _, IntoDeserializer, Visitor};

use crate::filters::grouped;
use crate::reply::Rejection;

/// Most fields of a form. A field in memory is some fifty times the size of `a&`, so a limit on bytes is not enough.
const FORM_FIELDS_MAX: usize = 50_000;

const _: () = assert!(
    FORM_FIELDS_MAX > 4 * types::limits::RECEIPT_LINES_MAX,
    "the form of the largest request for a document must fit"
);

/// A name and its value.
pub(crate) type Field = (String, String);

/// Decodes `a=1&b=2`. Too many fields are refused before any is allocated.
pub(crate) fn decode(encoded: &[u8]) -> Result<Vec<Field>, Rejection> {
    let mut fields = encoded.split(|byte| *byte == b'&').filter(|field| !field.is_empty());
    if fields.nth(FORM_FIELDS_MAX).is_some() {
        return Err(too_large(&format!("{} fields", grouped(FORM_FIELDS_MAX))));
    }
    serde_urlencoded::from_bytes(encoded).map_err(|error| unreadable(&error))
}

/// The fields as a `T`. An empty field counts as missing. A field of `T` may occur only once.
pub(crate) fn typed<T: DeserializeOwned>(fields: &[Field]) -> Result<T, Rejection> {
    let filled = fields.iter().filter(|(_, value)| !value.is_empty());
    let entries = filled.map(|(name, value)| (name.as_str(), FieldValue(value)));
    T::deserialize(MapDeserializer::new(entries)).map_err(|error| unreadable(&error))
}

/// The refusal of a form that exceeds a limit, such as "8 kB".
pub(crate) fn too_large(limit: &str) -> Rejection {
    let reason = format!("This form has more than {limit}, so nothing was done. Send it in parts.");
    Rejection::with(StatusCode::PAYLOAD_TOO_LARGE, reason)
}

fn unreadable(error: &Error) -> Rejection {
    Rejection::new(format!("The form or the address is incomplete or wrong: {error}."))
}

/// A decoded value, which is read as text, a number, a flag or the name of a variant. `serde_urlencoded` reads only encoded ones.
struct FieldValue<'a>(&'a str);

impl IntoDeserializer<'_> for FieldValue<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Implements methods of `Deserializer` with `str::parse`.
macro_rules! parsed {
    ($($method:ident => $visit:ident),* $(,)?) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.$visit(self.0.parse().map_err(Error::custom)?)
        }
    )*};
}

impl<'de> Deserializer<'de> for FieldValue<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str(self.0)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(StrDeserializer::new(self.0))
    }

    parsed! {
        deserialize_bool => visit_bool, deserialize_f32 => visit_f32, deserialize_f64 => visit_f64,
        deserialize_i8 => visit_i8, deserialize_i16 => visit_i16, deserialize_i32 => visit_i32, deserialize_i64 => visit_i64,
        deserialize_u8 => visit_u8, deserialize_u16 => visit_u16, deserialize_u32 => visit_u32, deserialize_u64 => visit_u64,
    }

    serde::forward_to_deserialize_any! {
        char str string bytes byte_buf unit unit_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(rename_all = "lowercase")]
    enum Verb {
        #[default]
        Open,
        Close,
    }

    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(default)]
    struct Input {
        name: String,
        units: i64,
        limit: Option<usize>,
        sure: bool,
        verb: Verb,
    }

    // The API reads the same types from its queries, so a page and the API would understand one address differently.
    #[test]
    fn values_are_read_as_in_a_query_of_the_api() {
        let read = |text: &str| decode(text.as_bytes()).and_then(|fields| typed::<Input>(&fields));
        for text in [
            "name=a+%26%C3%A9&units=-3&limit=7&sure=true&verb=close",
            "name=12&sku=A&sku=B&&",
            "name=%FF",
            "name=a&name=b",
            "units=1.5",
            "limit=-1",
            "sure=on",
            "verb=other",
        ] {
            assert_eq!(read(text).ok(), serde_urlencoded::from_str(text).ok(), "{text}");
        }
        assert_eq!(read("units=&limit&verb=").ok(), Some(Input::default()));
    }
}
