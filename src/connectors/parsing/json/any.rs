//! Checks a document without building it.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

/// Accepts exactly the documents that a `Value` does. Serde's `IgnoredAny` also accepts unlimited nesting, numbers out
/// of range and lone surrogates.
#[derive(Clone, Copy, Debug)]
pub struct AnyJson;

impl<'de> Deserialize<'de> for AnyJson {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self)
    }
}

macro_rules! scalars {
    ($($visit:ident($($of:ty)?))*) => {$(
        fn $visit<E>(self $(, _: $of)?) -> Result<Self, E> {
            Ok(self)
        }
    )*};
}

impl<'de> Visitor<'de> for AnyJson {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any JSON")
    }

    scalars! { visit_unit() visit_bool(bool) visit_i64(i64) visit_u64(u64) visit_f64(f64) visit_str(&str) }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self, A::Error> {
        while items.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Self, A::Error> {
        while members.next_entry::<Self, Self>()?.is_some() {}
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A message that is stored as it was sent must be readable by the workers and by the search.
    #[test]
    fn it_accepts_what_a_tree_does() {
        let deep = ["[".repeat(200), "]".repeat(200)].concat();
        let good = r#"{"a": [null, true, -1, 2, 0.5, "\u00e4"], "b": {}}"#;
        for (text, is_good) in
            [(good, true), (&deep, false), ("[1e999]", false), (r#""\ud800""#, false)]
        {
            assert_eq!(serde_json::from_str::<serde_json::Value>(text).is_ok(), is_good, "{text}");
            assert_eq!(serde_json::from_str::<AnyJson>(text).is_ok(), is_good, "{text}");
        }
    }
}
