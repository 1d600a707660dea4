//! Random values of any stored type, derived from its `Deserialize`. So no variant or field can be left out, at any depth.
//!
//! A field's name selects its values, so that commands meet the same channels, SKUs and orders.

use std::fmt::Debug;

use proptest::prelude::*;
use serde::de::value::Error;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, IntoDeserializer,
    MapAccess, SeqAccess, VariantAccess, Visitor,
};
use state::limits::{HOUR_MS, MINUTE_MS, SECOND_MS};

use super::START;
use super::commands::{CHANNELS, EDGE_UNITS, ERP, KITS, LOCATIONS, Taste};

/// Any value of a type. It does not shrink, but a list of such values does.
pub fn derived<T: DeserializeOwned + Debug>(taste: Taste) -> impl Strategy<Value = T> {
    Just(()).prop_perturb(move |(), rng| {
        T::deserialize(&mut Generator { rng, taste, field: "" }).unwrap()
    })
}

struct Generator {
    rng: proptest::test_runner::TestRng,
    taste: Taste,
    /// The name of the innermost field or variant.
    field: &'static str,
}

impl Generator {
    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.rng.random_range(0..values.len())]
    }

    /// Extreme values are rare, because one of them often rejects the whole command.
    fn is_extreme(&mut self) -> bool {
        self.taste == Taste::Wild && self.rng.random_range(0..7) == 0
    }

    fn text(&mut self) -> String {
        if self.is_extreme() {
            return self.pick(&["", " ", "ü\0"]).repeat(self.pick(&[1, 999]));
        }
        let is_erp = self.rng.random_range(0..4) == 0;
        let values: &[&str] = match self.field {
            "channel" if is_erp => &[ERP],
            "channel" | "channels" | "Named" | "Fixed" | "lags" | "Resume" | "Reconcile" => {
                &CHANNELS
            }
            "sku" | "skus" | "from" | "into" | "components" | "parts" | "Test" => &KITS,
            "location" | "locations" | "to_location" | "sells_from" | "PutLocations" => &LOCATIONS,
            "kind" => &["amazon", "ebay", "generic", "odoo", "shopify", "walmart", "woocommerce"],
            "order" | "line" | "id" | "place" | "topic" | "group" | "Feed" | "feed" => &["1", "2"],
            "listing" => &["1", "MUG", "shop/MUG", "erp/MUG"],
            _ => &["1", "MUG", "main", "shop"],
        };
        self.pick(values).into()
    }

    fn number(&mut self) -> u64 {
        if self.is_extreme() {
            let any = self.rng.random();
            return self.pick(&[0, u64::MAX, u64::MAX / 2, any]);
        }
        match self.field {
            "at" | "asked" | "began" | "cursor" | "ended" | "ends" | "happened" | "imported"
            | "next" | "occurred_ms" | "placed" | "read_at" | "received_ms" | "since" | "until"
            | "version" => START + self.rng.random_range(0..4 * HOUR_MS),
            // `fit` fills these in.
            "change" | "checkpoint" | "epoch" | "intent" | "resynced" | "revision" | "sequence"
            | "through" | "Undo" => 0,
            name if name.ends_with("_ms") => self.pick(&[SECOND_MS, MINUTE_MS, HOUR_MS]),
            _ => self.rng.random_range(1..4),
        }
    }

    fn items(&mut self, count: usize) -> Items<'_> {
        Items { names: vec![self.field; count].into_iter(), generator: self }
    }
}

impl<'de> Deserializer<'de> for &mut Generator {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom(format!("add the type of `{}` to the generator", self.field)))
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 u16 f32 f64 char bytes unit_struct identifier ignored_any
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.rng.random())
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let units =
            if self.is_extreme() { self.pick(&EDGE_UNITS) } else { self.rng.random_range(0..9) };
        visitor.visit_i64(units)
    }

    // Most bytes belong to keys, which must often be equal.
    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u8(if self.rng.random_range(0..20) == 0 { self.rng.random() } else { 1 })
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let quarter = u32::try_from(state::Amount::TICKS / 4).unwrap();
        let is_extreme = self.is_extreme();
        visitor.visit_u32(match self.field {
            "ticks" => self.pick(&[0, 0, quarter, 3 * quarter]),
            _ if is_extreme => u32::MAX,
            _ => self.rng.random_range(0..4),
        })
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(self.number())
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(self.text())
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(self.text())
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_byte_buf(self.text().into_bytes())
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.rng.random() { visitor.visit_some(self) } else { visitor.visit_none() }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let count = self.pick(&[0, 1, 1, 2]);
        visitor.visit_seq(self.items(count))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let count = self.pick(&[0, 0, 1, 2]);
        visitor.visit_map(self.items(2 * count))
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        count: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(self.items(count))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        count: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(count, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Items { names: Vec::from(fields).into_iter(), generator: self })
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.field = self.pick(variants);
        visitor.visit_enum(self)
    }
}

impl<'de> EnumAccess<'de> for &mut Generator {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        let variant = seed.deserialize(self.field.into_deserializer())?;
        // Drops the mark of a later format.
        self.field = self.field.rsplit(' ').next().unwrap();
        Ok((variant, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Generator {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(count, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_struct("", fields, visitor)
    }
}

/// The fields of a struct, or the elements of a collection, each with the name that selects its values.
struct Items<'a> {
    generator: &'a mut Generator,
    names: std::vec::IntoIter<&'static str>,
}

impl<'de> SeqAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some(name) = self.names.next() else { return Ok(None) };
        self.generator.field = name;
        seed.deserialize(&mut *self.generator).map(Some)
    }
}

impl<'de> MapAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.next_element_seed(seed).map(Option::unwrap)
    }
}
