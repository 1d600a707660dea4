//! Postcard's encoding, with each run of zeros as a zero and a count.
//!
//! Most fields of an order, a listing or a level are 0, false, empty or `None`, and each is a zero byte. Texts stay as they
//! are, so that they can be read in place.

use alloc::vec::Vec;

use postcard::{Error, Result, de_flavors, ser_flavors};
use serde::{Deserialize, Serialize};

/// Appends a value.
pub(super) fn append<T: Serialize>(bytes: &mut Vec<u8>, value: &T) {
    let to = Writer { bytes, is_in_run: false };
    postcard::serialize_with_flavor(value, to).expect("derived types can be packed");
}

/// Decodes the output of [`append`].
pub(super) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    T::deserialize(&mut postcard::Deserializer::from_flavor(Reader { bytes, zeros: 0 }))
}

struct Writer<'a> {
    bytes: &'a mut Vec<u8>,
    /// True if the last byte is the count of a run.
    is_in_run: bool,
}

impl ser_flavors::Flavor for Writer<'_> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<()> {
        match self.bytes.last_mut() {
            Some(count) if byte == 0 && self.is_in_run && *count < u8::MAX => *count += 1,
            _ if byte == 0 => self.bytes.extend_from_slice(&[0, 0]),
            _ => self.bytes.push(byte),
        }
        self.is_in_run = byte == 0;
        Ok(())
    }

    /// Takes a number or a text. No byte of a longer number is zero.
    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<()> {
        if let [byte] = bytes {
            return self.try_push(*byte);
        }
        self.is_in_run &= bytes.is_empty();
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(self) -> Result<()> {
        Ok(())
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    /// The zeros that are left of a run.
    zeros: u8,
}

impl<'a> de_flavors::Flavor<'a> for Reader<'a> {
    type Remainder = ();
    type Source = &'a [u8];

    #[inline]
    fn pop(&mut self) -> Result<u8> {
        if self.zeros > 0 {
            self.zeros -= 1;
            return Ok(0);
        }
        let byte;
        (byte, self.zeros, self.bytes) = match *self.bytes {
            [0, zeros, ref rest @ ..] => (0, zeros, rest),
            [byte, ref rest @ ..] => (byte, 0, rest),
            [] => return Err(Error::DeserializeUnexpectedEnd),
        };
        Ok(byte)
    }

    #[inline]
    fn try_take_n(&mut self, length: usize) -> Result<&'a [u8]> {
        if length == 1 && self.bytes.first() == Some(&0) {
            return self.pop().map(|_| [0].as_slice());
        }
        self.bytes.split_off(..length).ok_or(Error::DeserializeUnexpectedEnd)
    }

    fn finalize(self) -> Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn encode(value: &impl Serialize) -> Vec<u8> {
        let mut bytes = Vec::new();
        append(&mut bytes, value);
        bytes
    }

    fn text() -> impl Strategy<Value = String> {
        vec(prop_oneof![Just('\0'), Just('a'), Just('é')], 0..3).prop_map(String::from_iter)
    }

    proptest! {
        #[test]
        fn any_value_reads_back(
            rows in vec((prop_oneof![Just(0), any::<i64>()], text(), 0..2u8, proptest::option::of(text())), 0..6),
            zeros in 0..600usize,
        ) {
            let value = (rows, alloc::vec![0u64; zeros], String::from("end"));
            prop_assert_eq!(decode(&encode(&value)), Ok(value));
        }
    }

    #[test]
    fn a_run_takes_two_bytes() {
        assert_eq!(encode(&(7u8, 0u64, false, None::<u8>, "", "ab")), [7, 0, 3, 2, b'a', b'b']);
    }
}
