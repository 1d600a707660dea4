//! Runs each target with each input of its corpus. This needs neither libFuzzer nor coverage counters.

use std::path::Path;
use std::{fs, io};

use state::{Command, Millis};

fn main() -> io::Result<()> {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    let targets = fuzz::targets();
    assert_eq!(fs::read_dir(&corpus)?.count(), targets.len(), "each target has one folder");
    for (name, target) in targets {
        let mut inputs = 0;
        for entry in fs::read_dir(corpus.join(&name))? {
            let path = entry?.path();
            // Names the input beforehand, because a refused allocation aborts the process.
            eprintln!("{}", path.display());
            let input = fs::read(&path)?;
            // A target returns at once from an input that it cannot decode, so outdated seeds would pass unnoticed.
            if name == "command" && path.to_string_lossy().contains("/seed-") {
                let log = fuzz::codec::decode::<Vec<(Millis, Command)>>(&input);
                assert!(log.is_ok(), "the stored format has changed: run `make fuzz-corpus`");
            }
            fuzz::run(&name, &target, &input);
            inputs += 1;
        }
        assert!(inputs > 0, "{name} has no inputs");
        println!("{name}: {inputs} inputs pass");
    }
    Ok(())
}
