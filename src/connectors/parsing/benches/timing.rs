//! Measures whether the time of a refusal reveals how much of a forged code was right:
//! `cargo bench -p stockraft-parsing`.
//!
//! The benchmark verifies codes that are wrong in their first byte and codes that are wrong in their last, in random
//! order. Welch's t then tells whether their times differ by more than chance. The method, and the rule that a t
//! above 10 is a leak, are from Reparaz, Balasch and Verbauwhede, "Dude, is my code constant time?" (2017). A
//! comparison that stops at the first difference is measured too: if the method did not find that leak, it would find
//! nothing.
#![allow(clippy::print_stdout, reason = "a bench says what it measured")]

use std::fmt::Write as _;
use std::hint::black_box;
use std::time::Instant;

use hmac::{Hmac, KeyInit, Mac};
use http::{HeaderMap, HeaderValue, Method};
use parsing::signature::{Scheme, SignedRequest, verify};
use sha2::Sha256;

const SECRET: &str = "a-secret-of-some-length";
const BODY: &[u8] = br#"{"id":820982911946154508,"line_items":[{"sku":"MUG","quantity":1}]}"#;
/// The number of verifications that are timed together, because clocks tick in tens of nanoseconds.
const AT_ONCE: usize = 16;
const SAMPLES: usize = 400_000;

/// The code with one wrong byte.
fn forged(code: &[u8; 32], wrong: usize) -> [u8; 32] {
    let mut code = *code;
    if let Some(byte) = code.get_mut(wrong) {
        *byte ^= 0x55;
    }
    code
}

/// The median times of the two classes in nanoseconds, and Welch's t between them. `judge` prepares a code and
/// returns the closure that is timed.
fn measure<F: Fn() -> bool>(code: &[u8; 32], judge: impl Fn([u8; 32]) -> F) -> ([f64; 2], f64) {
    let mut random = fastrand::Rng::with_seed(1);
    let mut times = Vec::with_capacity(SAMPLES);
    for _ in 0..SAMPLES {
        let is_late = random.bool();
        let judged = judge(forged(code, if is_late { 31 } else { 0 }));
        let began = Instant::now();
        for _ in 0..AT_ONCE {
            assert!(!black_box(judged()), "a forged code is taken");
        }
        times.push((began.elapsed().as_secs_f64() * 1e9, is_late));
    }
    // Drop the slowest tenth, which was interrupted.
    times.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    times.truncate(SAMPLES / 10 * 9);
    let class = |wanted: bool| -> Vec<f64> {
        times.iter().filter(|(_, is_late)| *is_late == wanted).map(|(time, _)| *time).collect()
    };
    let (early, late) = (class(false), class(true));
    let median = |times: &[f64]| times.get(times.len() / 2).copied().unwrap_or_default();
    let medians = [median(&early), median(&late)].map(|time| time / count(AT_ONCE));
    (medians, welch(&early, &late))
}

/// See <https://en.wikipedia.org/wiki/Welch%27s_t-test>.
fn welch(one: &[f64], other: &[f64]) -> f64 {
    let of = |times: &[f64]| {
        let n = count(times.len());
        let mean = times.iter().sum::<f64>() / n;
        let variance = times.iter().map(|time| (time - mean).powi(2)).sum::<f64>() / (n - 1.0);
        (mean, variance / n)
    };
    let ((mean, error), (other_mean, other_error)) = (of(one), of(other));
    (mean - other_mean) / (error + other_error).sqrt()
}

fn count(n: usize) -> f64 {
    f64::from(u32::try_from(n).unwrap_or(u32::MAX))
}

fn stops_early(code: &[u8; 32], claim: &[u8; 32]) -> bool {
    code.iter().zip(claim).all(|(byte, claimed)| black_box(byte) == black_box(claimed))
}

fn main() {
    let mac = Hmac::<Sha256>::new_from_slice(SECRET.as_bytes()).expect("any length will do");
    let code: [u8; 32] = mac.chain_update(BODY).finalize().into_bytes().into();
    let scheme = Scheme::github(&[SECRET]).expect("it is long enough");
    let ours = measure(&code, |forged| {
        let claim = forged.iter().fold("sha256=".to_string(), |mut claim, byte| {
            write!(claim, "{byte:02x}").expect("a text takes any text");
            claim
        });
        let mut headers = HeaderMap::new();
        let claim = HeaderValue::from_str(&claim).expect("it is plain text");
        headers.insert("x-hub-signature-256", claim);
        let scheme = &scheme;
        move || {
            let (method, target) = (&Method::POST, "/webhooks/x");
            let request =
                SignedRequest { method, target, headers: &headers, body: BODY, now_ms: 0 };
            verify(scheme, &request, None).is_ok()
        }
    });
    let early = measure(&code, |forged| move || stops_early(black_box(&code), black_box(&forged)));
    println!(
        "a forged code, wrong in its first byte and in its last: medians, and Welch's t (beyond 10: a leak)"
    );
    for (what, ([first, last], t)) in
        [("a webhook's signature", ours), ("a comparison that stops early", early)]
    {
        println!("  {what:<32}{first:>8.1} ns{last:>8.1} ns   t = {t:.1}");
    }
}
