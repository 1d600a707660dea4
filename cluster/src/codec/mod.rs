//! Encodes values for the disk and for peers. This is the only file that names bincode.
//!
//! Every encoded value begins with its format. This release writes [`FORMAT`], and reads all earlier ones; [`formats`]
//! says how the fields that they lack are marked. An unknown format is refused, never guessed at.

use std::borrow::Cow;
use std::io::{self, Read, Write};

use bincode::config::{Configuration, Limit, LittleEndian, Varint, standard};
use bincode::de::read::{BorrowReader, Reader};
use bincode::de::{BorrowDecode, Decode, Decoder as _, DecoderImpl};
use bincode::enc::write::SizeWriter;
use bincode::error::{AllowedEnumVariants, DecodeError, EncodeError};
use bincode::serde::{self as binary, DecodeError as Unsupported};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Serialize};

// The paths are given because the fuzz targets and a benchmark include this file from other folders.
#[path = "pieces.rs"]
mod pieces;
#[path = "reader.rs"]
mod reader;

pub use pieces::{decode_chunks, encode_chunks};
use reader::ValueReader;

/// The first byte of each value that this release writes.
pub const FORMAT: u8 = formats::CURRENT;
/// The format of release 0.1. It lays out the values of this crate as all later formats do.
pub const FIRST_FORMAT: u8 = 1;

/// The most bytes in memory that a value given to [`decode`] may claim to need.
///
/// The claim is checked before anything is allocated, so that a few hostile bytes cannot exhaust the memory.
pub const LIMIT: usize = 64 * 1024 * 1024;

/// The room with which the encoder's output begins.
const FIRST_BYTES: usize = 256;

/// Why bytes could not be decoded, or a value not encoded.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// The input was empty and had not even a format byte.
    #[error("the value is empty, it lacks its format byte")]
    Empty,
    /// The value was written in a format that this release does not know.
    #[error(
        "format {found} is not known to this release, which reads formats {FIRST_FORMAT} to {FORMAT}: if a \
         later release wrote it, install that one"
    )]
    Format { found: u8 },
    /// More bytes follow than the value needs, so it is probably a value of another type.
    #[error("{count} bytes follow the end of the value")]
    Trailing { count: usize },
    /// The bytes are not a value of this type, or claim more than [`LIMIT`].
    #[error("the value cannot be decoded: {0}")]
    Malformed(#[source] DecodeError),
    /// The value has no encoding, for instance a map of unknown length.
    #[error("the value cannot be encoded: {0}")]
    Unencodable(#[source] EncodeError),
    /// Reading or writing the stream failed.
    #[error("the stream failed: {0}")]
    Io(#[from] io::Error),
}

/// Encodes a value, format byte first.
///
/// # Panics
/// If the type has no encoding: a sequence whose length serde does not know beforehand, or a `Serialize` that fails
/// by itself. Derived types never do this. So it is a bug, which the first test that encodes the type finds.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    encode_with_room(value, FIRST_BYTES)
}

/// Like [`encode`], for a value that consists mostly of bodies. It is measured first, because a buffer that grows copies them again.
pub fn encode_sized<T: Serialize>(value: &T) -> Vec<u8> {
    encode_with_room(value, size(value))
}

fn encode_with_room<T: Serialize + ?Sized>(value: &T, room: usize) -> Vec<u8> {
    let mut sink = Sink::new(room, None);
    sink.encode(value).expect("derived types can be encoded, and memory takes the bytes");
    sink.bytes
}

/// The number of bytes that [`encode`] gives for a value.
pub fn size<T: Serialize>(value: &T) -> usize {
    let mut counter = SizeWriter::default();
    let written = binary::encode_into_writer(value, &mut counter, standard());
    written.map_or(usize::MAX, |()| 1 + counter.bytes_written)
}

/// A list of values that were encoded one by one.
#[derive(Debug, Default)]
pub struct EncodedList {
    count: u64,
    items: Vec<u8>,
}

impl EncodedList {
    /// Appends the output of [`encode`].
    pub fn push(&mut self, item: &[u8]) {
        self.count += 1;
        self.items.extend_from_slice(item.get(1..).unwrap_or_default());
    }

    /// Encodes `value`, whose last field must be an empty list, with this list in place of the empty one.
    pub fn encode_in<T: Serialize>(&self, value: &T) -> Vec<u8> {
        let (head, count) = (encode(value), encode(&self.count));
        let fields = head.get(1..head.len().saturating_sub(1)).unwrap_or_default();
        let count = count.get(1..).unwrap_or_default();
        [&[FORMAT], fields, count, &self.items].concat()
    }
}

/// The format in which a value was written.
pub fn format_of(bytes: &[u8]) -> Result<u8, CodecError> {
    let format = *bytes.first().ok_or(CodecError::Empty)?;
    check_format(format)?;
    Ok(format)
}

/// Decodes the output of [`encode`]. All of `bytes` must be used, and the value may not claim more than [`LIMIT`].
/// The value may borrow its texts from `bytes`.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, CodecError> {
    let (&format, mut rest) = bytes.split_first().ok_or(CodecError::Empty)?;
    let value = decode_next(format, &mut rest)?;
    match rest.len() {
        0 => Ok(value),
        count => Err(CodecError::Trailing { count }),
    }
}

/// Decodes a part of a value of this format, and moves `bytes` behind it.
pub fn decode_next<'a, T: Deserialize<'a>>(
    format: u8,
    bytes: &mut &'a [u8],
) -> Result<T, CodecError> {
    check_format(format)?;
    let decoder = DecoderImpl::new(Slice(bytes), standard().with_limit(), ());
    let mut reader = ValueReader { format, input: Input::Slice(decoder) };
    let value = T::deserialize(&mut reader).map_err(CodecError::Malformed)?;
    if let Input::Slice(decoder) = &mut reader.input {
        *bytes = decoder.reader().0;
    }
    Ok(value)
}

/// Encodes a value into a stream, format byte first. The size is not limited.
pub fn encode_into<T: Serialize + ?Sized>(value: &T, to: &mut dyn Write) -> Result<(), CodecError> {
    Sink::new(FIRST_BYTES, Some(to)).encode(value)
}

/// The encoder's output. It writes a byte or two at a time, so they are gathered here, and passed to a stream in blocks.
struct Sink<'a> {
    bytes: Vec<u8>,
    stream: Option<&'a mut dyn Write>,
}

impl<'a> Sink<'a> {
    const BLOCK_BYTES: usize = 64 << 10;

    fn new(room: usize, stream: Option<&'a mut dyn Write>) -> Self {
        let mut bytes = Vec::with_capacity(room);
        bytes.push(FORMAT);
        Self { bytes, stream }
    }

    fn encode<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), CodecError> {
        match binary::encode_into_writer(value, &mut *self, standard()) {
            Ok(()) => Ok(self.pass_on()?),
            Err(EncodeError::Io { inner, .. }) => Err(CodecError::Io(inner)),
            Err(error) => Err(CodecError::Unencodable(error)),
        }
    }

    fn pass_on(&mut self) -> io::Result<()> {
        let Some(stream) = &mut self.stream else { return Ok(()) };
        stream.write_all(&self.bytes).map(|()| self.bytes.clear())
    }

    #[cold]
    fn make_room(&mut self) -> Result<(), EncodeError> {
        let passed = if self.bytes.len() < Self::BLOCK_BYTES { Ok(()) } else { self.pass_on() };
        passed.map_err(|inner| EncodeError::Io { inner, index: 0 })
    }
}

impl bincode::enc::write::Writer for Sink<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        if self.bytes.capacity() - self.bytes.len() < bytes.len() {
            self.make_room()?;
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }
}

/// Decodes one value from a stream, and leaves the stream at the first byte after it.
///
/// There is no limit, because snapshots may be of any size. Memory is allocated only for bytes that have arrived,
/// whatever length the value claims. The caller must limit the stream.
pub fn decode_from<T: DeserializeOwned>(from: &mut dyn Read) -> Result<T, CodecError> {
    let mut format = [0];
    from.read_exact(&mut format)?;
    let [format] = format;
    check_format(format)?;
    let input = Input::Stream(Stream(from));
    match T::deserialize(&mut ValueReader { format, input }) {
        Ok(value) => Ok(value),
        Err(DecodeError::Io { inner, .. }) => Err(CodecError::Io(inner)),
        Err(error) => Err(CodecError::Malformed(error)),
    }
}

/// The bytes of a value, of which bincode decodes the smallest parts.
enum Input<'de, 'r> {
    /// A slice. Its decoder counts the lengths that the input claims against [`LIMIT`].
    Slice(DecoderImpl<Slice<'de>, Configuration<LittleEndian, Varint, Limit<LIMIT>>, ()>),
    Stream(Stream<'r>),
}

impl<'de> Input<'de, '_> {
    /// Reads a number, a flag or a character.
    #[inline]
    fn scalar<T: Decode<()>>(&mut self) -> Result<T, DecodeError> {
        match self {
            Self::Slice(decoder) => T::decode(decoder),
            Self::Stream(stream) => stream.scalar(),
        }
    }

    /// Reads the first byte of an `Option`. Returns true for `Some`.
    #[inline]
    fn option_tag(&mut self) -> Result<bool, DecodeError> {
        match self.scalar::<u8>()? {
            0 => Ok(false),
            1 => Ok(true),
            found => Err(DecodeError::UnexpectedVariant {
                type_name: "Option<T>",
                allowed: &AllowedEnumVariants::Range { min: 0, max: 1 },
                found: found.into(),
            }),
        }
    }

    #[inline]
    fn bytes(&mut self) -> Result<Cow<'de, [u8]>, DecodeError> {
        match self {
            Self::Slice(decoder) => BorrowDecode::borrow_decode(decoder).map(Cow::Borrowed),
            Self::Stream(stream) => stream.bytes().map(Cow::Owned),
        }
    }

    #[inline]
    fn text(&mut self) -> Result<Cow<'de, str>, DecodeError> {
        match self {
            Self::Slice(decoder) => BorrowDecode::borrow_decode(decoder).map(Cow::Borrowed),
            Self::Stream(stream) => stream.text().map(Cow::Owned),
        }
    }
}

/// The unread bytes of a slice. bincode's own reader does not give them back.
struct Slice<'de>(&'de [u8]);

impl Reader for Slice<'_> {
    #[inline]
    fn read(&mut self, bytes: &mut [u8]) -> Result<(), DecodeError> {
        bytes.copy_from_slice(self.take_bytes(bytes.len())?);
        Ok(())
    }

    #[inline]
    fn peek_read(&mut self, length: usize) -> Option<&[u8]> {
        self.0.get(..length)
    }

    #[inline]
    fn consume(&mut self, length: usize) {
        self.0 = self.0.get(length..).unwrap_or_default();
    }
}

impl<'de> BorrowReader<'de> for Slice<'de> {
    #[inline]
    fn take_bytes(&mut self, length: usize) -> Result<&'de [u8], DecodeError> {
        let Some((taken, rest)) = self.0.split_at_checked(length) else {
            return Err(DecodeError::UnexpectedEnd { additional: length - self.0.len() });
        };
        self.0 = rest;
        Ok(taken)
    }
}

/// A stream whose lengths are not trusted.
struct Stream<'r>(&'r mut dyn Read);

impl Stream<'_> {
    /// Up to this many bytes are allocated before they have arrived.
    const PREALLOCATED_BYTES_MAX: u64 = 64 * 1024;

    // Inlining this function would also enlarge the code that decodes each field from a slice.
    #[inline(never)]
    fn scalar<T: Decode<()>>(&mut self) -> Result<T, DecodeError> {
        bincode::decode_from_reader(self, standard())
    }

    fn text(&mut self) -> Result<String, DecodeError> {
        String::from_utf8(self.bytes()?).map_err(DecodeError::custom)
    }

    /// Reads a length, and then so many bytes. bincode would allocate them first, so a few bytes could exhaust the memory.
    /// A limit does not help, because a snapshot may be larger than any limit.
    fn bytes(&mut self) -> Result<Vec<u8>, DecodeError> {
        let length = self.scalar()?;
        self.exactly(length)
            .map_err(|error| DecodeError::custom(format!("{length} bytes: {error}")))
    }

    fn exactly(&mut self, length: u64) -> io::Result<Vec<u8>> {
        if length <= Self::PREALLOCATED_BYTES_MAX {
            let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
            self.0.read_exact(&mut bytes)?;
            return Ok(bytes);
        }
        let mut bytes = Vec::new();
        let read = (&mut *self.0).take(length).read_to_end(&mut bytes)?;
        let is_complete = u64::try_from(read).is_ok_and(|read| read == length);
        if is_complete { Ok(bytes) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

impl Reader for Stream<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> Result<(), DecodeError> {
        let additional = bytes.len();
        self.0.read_exact(bytes).map_err(|inner| DecodeError::Io { inner, additional })
    }
}

fn check_format(found: u8) -> Result<(), CodecError> {
    if (FIRST_FORMAT..=FORMAT).contains(&found) {
        Ok(())
    } else {
        Err(CodecError::Format { found })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A type of release 0.2, and what later became of it.
    #[derive(Clone, Debug, PartialEq, Serialize, serde::Deserialize)]
    enum Before {
        Line { units: u64, sku: String },
    }
    #[derive(Clone, Debug, PartialEq, Serialize, serde::Deserialize)]
    enum Grown {
        Line {
            units: u64,
            #[serde(with = "formats::since_3")]
            note: Option<String>,
            sku: String,
        },
        Closed,
    }

    /// A value within each kind of container.
    type Nested<T> = (Vec<T>, std::collections::BTreeMap<u8, Option<Result<T, ()>>>);

    fn nested<T>(first: T, second: T) -> Nested<T> {
        (vec![first], [(1, Some(Ok(second)))].into())
    }

    fn line(note: Option<&str>) -> Grown {
        Grown::Line { units: 300, note: note.map(Into::into), sku: "MUG".into() }
    }

    // The inbox stores and proposes deliveries without encoding them again.
    #[test]
    fn a_list_of_encoded_values_is_the_encoded_list() {
        for count in [1, 300] {
            let values =
                [vec![line(Some("late")); count], vec![line(None), Grown::Closed]].concat();
            let mut list = EncodedList::default();
            for value in &values {
                list.push(&encode(value));
            }
            assert_eq!(list.encode_in(&(7, Vec::<Grown>::new())), encode(&(7, values)));
        }
    }

    // Spare room would stay in memory with each entry at the end of the log.
    #[test]
    fn a_sized_value_has_the_same_bytes_and_no_spare_room() {
        let bodies = vec!["x".repeat(1_000); 33];
        let sized = encode_sized(&bodies);
        assert_eq!((sized.capacity(), &sized), (sized.len(), &encode(&bodies)));
        for value in [line(None), line(Some("chipped"))] {
            assert_eq!(encode_sized(&value), encode(&value));
        }
    }

    // The data of earlier releases could not be read once a type has grown.
    #[test]
    fn a_field_that_a_format_lacks_has_its_default() {
        let before = Before::Line { units: 300, sku: "MUG".into() };
        let mut bytes = encode(&nested(before.clone(), before));
        bytes[0] = 2;
        let grown = nested(line(None), line(None));
        assert_eq!(decode::<Nested<Grown>>(&bytes).unwrap(), grown);
        assert_eq!(decode_from::<Nested<Grown>>(&mut bytes.as_slice()).unwrap(), grown);
    }

    #[test]
    fn a_later_field_is_read_from_its_format_on() {
        let value = nested(line(None), line(Some("chipped")));
        let mut bytes = encode(&value);
        for format in 3..=FORMAT {
            bytes[0] = format;
            assert_eq!(decode::<Nested<Grown>>(&bytes).unwrap(), value);
            assert_eq!(decode_from::<Nested<Grown>>(&mut bytes.as_slice()).unwrap(), value);
        }
    }

    // A decoder that guesses would read a future format as today's, or a longer value as a shorter one.
    #[test]
    fn refuses_what_it_did_not_write() {
        let bytes = encode(&(7_u64, "seven".to_owned()));
        assert_eq!(bytes.first(), Some(&FORMAT));
        assert_eq!(decode::<(u64, String)>(&bytes).unwrap(), (7, "seven".to_owned()));

        assert!(matches!(decode::<u64>(&[]), Err(CodecError::Empty)));
        let mut newer = bytes.clone();
        newer[0] = FORMAT + 1;
        assert!(matches!(decode::<(u64, String)>(&newer), Err(CodecError::Format { found: 7 })));
        let mut longer = bytes.clone();
        longer.push(0);
        assert!(matches!(decode::<(u64, String)>(&longer), Err(CodecError::Trailing { count: 1 })));
        for end in 1..bytes.len() {
            assert!(decode::<(u64, String)>(&bytes[..end]).is_err(), "cut at {end}");
        }
    }

    // Ten bytes that claim a string of 2^60 bytes must not make the node allocate them.
    #[test]
    fn refuses_a_claim_above_the_limit() {
        let mut bytes = vec![FORMAT, 253];
        bytes.extend_from_slice(&(1_u64 << 60).to_le_bytes());
        assert!(matches!(decode::<Vec<u8>>(&bytes), Err(CodecError::Malformed(_))));
        assert!(matches!(decode::<String>(&bytes), Err(CodecError::Malformed(_))));
    }

    // A peer makes the checksum of the snapshot that it sends, so the checksum does not prove the lengths in it. A
    // false length would end the process when memory is allocated, before the snapshot could be refused.
    #[test]
    fn a_stream_is_not_believed_what_it_claims() {
        #[derive(Debug, serde::Deserialize)]
        enum Deep {
            Unit,
            Held { _texts: std::collections::BTreeMap<String, Option<Text>> },
        }
        #[derive(Debug, serde::Deserialize)]
        struct Text(#[expect(dead_code, reason = "decoding it is all")] Vec<(u8, String)>);

        let claims = |before: &[u8], claimed: u64| {
            let mut bytes = [&[FORMAT][..], before, &[253]].concat();
            bytes.extend_from_slice(&claimed.to_le_bytes());
            bytes.extend_from_slice(&[b'x'; 100]);
            bytes
        };
        for claimed in [1 << 40, 1 << 60, u64::MAX] {
            let bytes = claims(&[], claimed);
            assert!(decode_from::<String>(&mut bytes.as_slice()).is_err());
            assert!(decode_from::<Vec<u64>>(&mut bytes.as_slice()).is_err());
            // Variant 1, one key "k", Some, one item (7, ...).
            let bytes = claims(&[1, 1, 1, b'k', 1, 1, 7], claimed);
            assert!(decode_from::<Deep>(&mut bytes.as_slice()).is_err());
        }
        assert!(matches!(decode_from::<Deep>(&mut [FORMAT, 0].as_slice()), Ok(Deep::Unit)));
        let long = "x".repeat(300_000);
        let read: String = decode_from(&mut encode(&long).as_slice()).unwrap();
        assert!(read == long, "a long string is read in pieces");
        let mut cut = encode(&long);
        cut.pop();
        assert!(decode_from::<String>(&mut cut.as_slice()).is_err());
    }

    // A snapshot is a sequence of values. Reading one must stop exactly where the next begins.
    #[test]
    fn streams_values_one_after_another() {
        let mut stream = Vec::new();
        encode_into(&"one", &mut stream).unwrap();
        encode_into(&vec![2_u64; 100], &mut stream).unwrap();
        let mut from = stream.as_slice();
        assert_eq!(decode_from::<String>(&mut from).unwrap(), "one");
        assert_eq!(decode_from::<Vec<u64>>(&mut from).unwrap(), vec![2; 100]);
        assert!(matches!(decode_from::<u64>(&mut from), Err(CodecError::Io(_))));
    }

    // Old data must stay readable: the bytes of format 1 were written by the first release.
    #[test]
    fn golden_bytes_do_not_change() {
        let value = (1_u8, 300_u64, Some("a".to_owned()), vec![0_u8, 255]);
        let former = [1, 1, 251, 44, 1, 1, 1, 97, 2, 0, 255];
        assert_eq!(decode::<(u8, u64, Option<String>, Vec<u8>)>(&former).unwrap(), value);
        assert_eq!(format_of(&former).unwrap(), FIRST_FORMAT);
        assert_eq!(encode(&value), [6, 1, 251, 44, 1, 1, 1, 97, 2, 0, 255]);
    }
}
