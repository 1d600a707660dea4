//! A wrapper of the decoder with two jobs. It passes everything else on.
//!
//! It leaves out the fields that came after the value's format: see [`formats`].
//!
//! It reads from a stream without trusting the lengths in it. The bincode decoder allocates the claimed length of a
//! string or byte array before it has read any of it, so a few bytes could exhaust the memory. A limit does not help,
//! because a snapshot may be larger than any limit. This wrapper reads strings and bytes itself, in pieces, so that
//! memory is allocated only for bytes that have arrived.
#![expect(clippy::inline_always, reason = "unoptimised builds would pay a call for each field")]

use std::cell::RefCell;
use std::fmt;
use std::io::{self, Read};

use serde::Deserialize;
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor,
};

/// Up to this many bytes are allocated at once, without reading in pieces.
const BELIEVED_MAX: u64 = 64 * 1024;

/// The stream, shared by the decoder and this wrapper.
pub(super) struct BoundedStream<'r>(RefCell<&'r mut dyn Read>);

impl<'r> BoundedStream<'r> {
    pub(super) fn new(from: &'r mut dyn Read) -> Self {
        Self(RefCell::new(from))
    }

    pub(super) fn exact(&self, to: &mut [u8]) -> io::Result<()> {
        self.0.borrow_mut().read_exact(to)
    }

    fn bytes(&self, length: u64) -> io::Result<Vec<u8>> {
        let mut from = self.0.borrow_mut();
        if length <= BELIEVED_MAX {
            let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
            from.read_exact(&mut bytes)?;
            return Ok(bytes);
        }
        let mut bytes = Vec::new();
        let read = (&mut **from).take(length).read_to_end(&mut bytes)?;
        let is_complete = u64::try_from(read).is_ok_and(|read| read == length);
        if is_complete { Ok(bytes) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

/// The value that is being read.
pub(super) struct Source<'s, 'r> {
    pub(super) format: u8,
    /// The stream; `None` for a slice, whose decoder checks lengths itself.
    pub(super) stream: Option<&'s BoundedStream<'r>>,
}

/// A part of the decoder or a visitor, together with the source.
pub(super) struct Reading<'t, 'r, T> {
    pub(super) inner: T,
    pub(super) source: &'t Source<'t, 'r>,
}

impl<'t, 'r, T> Reading<'t, 'r, T> {
    #[inline(always)]
    fn with<U>(&self, inner: U) -> Reading<'t, 'r, U> {
        Reading { inner, source: self.source }
    }
}

/// Passes types that hold no string on to the decoder unchanged.
macro_rules! plain {
    ($($name:ident)*) => {$(
        #[inline(always)]
        fn $name<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            self.inner.$name(visitor)
        }
    )*};
}

/// Reads a length by the decoder, and then so many bytes from the stream.
fn bytes<'de, D: Deserializer<'de>>(
    from: D,
    stream: &BoundedStream<'_>,
) -> Result<Vec<u8>, D::Error> {
    let length = u64::deserialize(from)?;
    stream.bytes(length).map_err(|error| D::Error::custom(format!("{length} bytes: {error}")))
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Reading<'_, '_, D> {
    type Error = D::Error;

    plain! {
        deserialize_any deserialize_bool deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64
        deserialize_i128 deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128
        deserialize_f32 deserialize_f64 deserialize_char deserialize_unit deserialize_identifier
        deserialize_ignored_any
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.deserialize_string(visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        let Some(stream) = self.source.stream else { return self.inner.deserialize_str(visitor) };
        let text = String::from_utf8(bytes(self.inner, stream)?).map_err(D::Error::custom)?;
        visitor.visit_string(text)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.deserialize_byte_buf(visitor)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        let Some(stream) = self.source.stream else { return self.inner.deserialize_bytes(visitor) };
        visitor.visit_byte_buf(bytes(self.inner, stream)?)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        let visitor = self.with(visitor);
        self.inner.deserialize_option(visitor)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.inner.deserialize_unit_struct(name, visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        if formats::since(name).is_some_and(|added| added > self.source.format) {
            return visitor.visit_unit();
        } else if formats::has_retired(name, self.source.format) {
            return visitor.visit_some(self);
        }
        let visitor = self.with(visitor);
        self.inner.deserialize_newtype_struct(name, visitor)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        let visitor = self.with(visitor);
        self.inner.deserialize_seq(visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        let visitor = self.with(visitor);
        self.inner.deserialize_tuple(length, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        let visitor = self.with(visitor);
        self.inner.deserialize_tuple_struct(name, length, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        let visitor = self.with(visitor);
        self.inner.deserialize_map(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        let visitor = self.with(visitor);
        self.inner.deserialize_struct(name, fields, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        let visitor = self.with(visitor);
        self.inner.deserialize_enum(name, variants, visitor)
    }

    fn is_human_readable(&self) -> bool {
        self.inner.is_human_readable()
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Reading<'_, '_, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.expecting(f)
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.inner.visit_none()
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        let from = self.with(from);
        self.inner.visit_some(from)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        let from = self.with(from);
        self.inner.visit_newtype_struct(from)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<V::Value, A::Error> {
        let items = self.with(items);
        self.inner.visit_seq(items)
    }

    fn visit_map<A: MapAccess<'de>>(self, items: A) -> Result<V::Value, A::Error> {
        let items = self.with(items);
        self.inner.visit_map(items)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, variant: A) -> Result<V::Value, A::Error> {
        let variant = self.with(variant);
        self.inner.visit_enum(variant)
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Reading<'_, '_, S> {
    type Value = S::Value;

    #[inline(always)]
    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<S::Value, D::Error> {
        let from = self.with(from);
        self.inner.deserialize(from)
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Reading<'_, '_, A> {
    type Error = A::Error;

    #[inline(always)]
    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        let seed = self.with(seed);
        self.inner.next_element_seed(seed)
    }

    fn size_hint(&self) -> Option<usize> {
        self.inner.size_hint()
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Reading<'_, '_, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        let seed = self.with(seed);
        self.inner.next_key_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        let seed = self.with(seed);
        self.inner.next_value_seed(seed)
    }

    fn size_hint(&self) -> Option<usize> {
        self.inner.size_hint()
    }
}

impl<'de, 't, 'r, A: EnumAccess<'de>> EnumAccess<'de> for Reading<'t, 'r, A> {
    type Error = A::Error;
    type Variant = Reading<'t, 'r, A::Variant>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Self::Variant), A::Error> {
        let source = self.source;
        let (which, variant) = self.inner.variant_seed(seed)?;
        Ok((which, Reading { inner: variant, source }))
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for Reading<'_, '_, A> {
    type Error = A::Error;

    fn unit_variant(self) -> Result<(), A::Error> {
        self.inner.unit_variant()
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, A::Error> {
        let seed = self.with(seed);
        self.inner.newtype_variant_seed(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, A::Error> {
        let visitor = self.with(visitor);
        self.inner.tuple_variant(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, A::Error> {
        let visitor = self.with(visitor);
        self.inner.struct_variant(fields, visitor)
    }
}
