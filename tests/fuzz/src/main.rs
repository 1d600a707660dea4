//! The program that libFuzzer runs. The variable `TARGET` names the target.
//!
//! All targets share one program, so that it is linked only once. `../run` builds and runs it.
#![no_main]

use std::cell::OnceCell;

use fuzz::Target;
use libfuzzer_sys::{fuzz_mutator, fuzz_target, fuzzer_mutate};

thread_local! {
    static TARGET: OnceCell<(String, Target)> = const { OnceCell::new() };
}

fuzz_target!(|input: &[u8]| TARGET.with(|target| {
    let (name, target) = target.get_or_init(named);
    fuzz::run(name, target, input);
}));

// One change in four is made by bytes, which also breaks the JSON.
fuzz_mutator!(|input: &mut [u8], size: usize, len_max: usize, seed: u32| {
    let changed = input.get(..size).filter(|_| !seed.is_multiple_of(4));
    match changed.and_then(|input| fuzz::mutate::json(input, seed, len_max)) {
        Some(changed) => {
            input[..changed.len()].copy_from_slice(&changed);
            changed.len()
        }
        None => fuzzer_mutate(input, size, len_max),
    }
});

fn named() -> (String, Target) {
    let name = std::env::var("TARGET").unwrap_or_default();
    let targets = fuzz::targets();
    let names = targets.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(" ");
    let known = targets.into_iter().find(|(known, _)| *known == name);
    known.unwrap_or_else(|| panic!("TARGET={name:?} is none of: {names}"))
}
