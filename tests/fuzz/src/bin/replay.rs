//! Runs each target with each input of its corpus. This needs neither libFuzzer nor coverage counters.

use std::path::Path;
use std::{fs, io};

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
            fuzz::run(&name, &target, &fs::read(path)?);
            inputs += 1;
        }
        assert!(inputs > 0, "{name} has no inputs");
        println!("{name}: {inputs} inputs pass");
    }
    Ok(())
}
