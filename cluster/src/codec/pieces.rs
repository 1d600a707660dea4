//! A stream of values that are decoded on all cores.
//!
//! Each value follows its length, as u64 LE. A length of 0 ends the stream.

use std::io::{self, Read, Write};
use std::num::NonZeroUsize;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{CodecError, LIMIT, decode, decode_from, encode_into};

/// The most threads that decode. More would wait for the one that reads.
const THREADS_MAX: usize = 8;
/// Values that may wait for each thread.
const WAITING_MAX: usize = 16;

/// Writes values, each after its length.
pub fn encode_chunks<T: Serialize>(
    chunks: impl Iterator<Item = T>,
    to: &mut dyn Write,
) -> Result<(), CodecError> {
    let mut bytes = Vec::new();
    for chunk in chunks {
        bytes.clear();
        encode_into(&chunk, &mut bytes)?;
        to.write_all(&u64::try_from(bytes.len()).map_err(io::Error::other)?.to_le_bytes())?;
        to.write_all(&bytes)?;
    }
    Ok(to.write_all(&0_u64.to_le_bytes())?)
}

/// Reads the output of [`encode_chunks`], and passes each value to `take`, in any sequence.
pub fn decode_chunks<T: DeserializeOwned>(
    from: &mut dyn Read,
    take: impl Fn(T) + Sync,
) -> Result<(), CodecError> {
    let work = |waiting: Receiver<Vec<u8>>| {
        waiting.into_iter().try_for_each(|bytes| {
            // One encoded byte may count as 16 bytes against `LIMIT`. So large values use the stream decoder, which is
            // slower but has no limit.
            let is_small = bytes.len() < LIMIT / 16;
            if is_small { decode(&bytes) } else { decode_from(&mut bytes.as_slice()) }.map(&take)
        })
    };
    let count = thread::available_parallelism().map_or(1, NonZeroUsize::get).min(THREADS_MAX);
    thread::scope(|scope| {
        let start = |_| {
            let (sender, waiting) = sync_channel(WAITING_MAX);
            (sender, scope.spawn(|| work(waiting)))
        };
        let (senders, threads): (Vec<_>, Vec<_>) = (0..count).map(start).unzip();
        let read = deal(from, &senders);
        drop(senders);
        let ended = threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        ended.chain([read]).collect()
    })
}

/// Sends the bytes of the values to the threads in turn, until the stream ends or a thread has failed.
fn deal(from: &mut dyn Read, threads: &[SyncSender<Vec<u8>>]) -> Result<(), CodecError> {
    for thread in threads.iter().cycle() {
        let mut length = [0; 8];
        from.read_exact(&mut length)?;
        let (length, mut bytes) = (u64::from_le_bytes(length), Vec::new());
        // Memory is allocated only for bytes that have arrived.
        if u64::try_from(from.take(length).read_to_end(&mut bytes)?) != Ok(length) {
            return Err(CodecError::Io(io::ErrorKind::UnexpectedEof.into()));
        }
        if length == 0 || thread.send(bytes).is_err() {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    fn written(chunks: &[String]) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode_chunks(chunks.iter(), &mut bytes).unwrap();
        bytes
    }

    fn read(mut from: &[u8]) -> Result<Vec<String>, CodecError> {
        let chunks = Mutex::new(Vec::new());
        decode_chunks(&mut from, |chunk| chunks.lock().unwrap().push(chunk))?;
        let mut chunks = chunks.into_inner().unwrap();
        chunks.sort();
        Ok(chunks)
    }

    #[test]
    fn pieces_of_any_size_read_back() {
        let mut chunks: Vec<_> = (100..500).map(|n| n.to_string()).collect();
        chunks.push("x".repeat(LIMIT + 1));
        assert!(read(&written(&chunks)).unwrap() == chunks);
    }

    // A state that lacks a piece would differ from that of the other nodes.
    #[test]
    fn a_stream_that_is_cut_or_damaged_is_refused() {
        let mut bytes = written(&vec!["MUG".to_string(); 200]);
        for length in 0..40 {
            assert!(
                read(&bytes[..length]).is_err()
                    && read(&bytes[..bytes.len() - 1 - length]).is_err()
            );
        }
        bytes[8] = 99;
        assert!(matches!(read(&bytes), Err(CodecError::Format { found: 99 })));
    }
}
