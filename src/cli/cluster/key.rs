//! `stockraft cluster export-key` and `import-key`.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use crate::cli::ask::fetch;
use crate::cli::output::show;
use crate::cli::stock::export;
use crate::cli::{CommandError, NodeAddress};
use client::calls;
use runtime::terminal::{print_error, print_line};
use schema::connect::ClusterKey;

fn failed(file: &Path, error: &std::io::Error) -> CommandError {
    CommandError::Operation(format!("{}: {error}", file.display()))
}

pub(crate) async fn export(target: &NodeAddress, file: &Path) -> Result<(), CommandError> {
    let response = fetch(target, calls::export_key()).await?;
    if file == Path::new("-") {
        print_line(response.key.trim_end());
        return Ok(());
    }
    // A file that is there may be the only copy of another cluster's key.
    let new =
        std::fs::File::options().write(true).create_new(true).mode(export::PRIVATE).open(file);
    let written = new
        .and_then(|mut new| new.write_all(response.key.as_bytes()).and_then(|()| new.sync_all()));
    written.map_err(|error| failed(file, &error))?;
    print_error(&format!("the key is in {}. Keep it apart from the backups", file.display()));
    Ok(())
}

pub(crate) async fn import(target: &NodeAddress, file: &Path) -> Result<(), CommandError> {
    let key = std::fs::read_to_string(file).map_err(|error| failed(file, &error))?;
    let call = calls::import_key(&ClusterKey { key });
    show(target, &fetch(target, call).await?, |_| vec![vec!["the cluster has the key".into()]]);
    Ok(())
}
