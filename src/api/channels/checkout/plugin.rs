//! The plugin for `WooCommerce`, as the zip that `WordPress` installs.

use std::io::{self, Cursor, Write as _};

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use hyper::header::CONTENT_TYPE;
use state::sync::checkout::PluginVersion;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use context::http::extract::Path;
use context::{AdminApi, Problem};

macro_rules! embedded {
    ($($name:literal),+ $(,)?) => {
        &[$(($name, include_str!(concat!("../../../../deploy/woocommerce/stockraft/", $name)))),+]
    };
}

/// The name and the text of each file. A test compares them with their folder.
const FILES: &[(&str, &str)] = embedded![
    "stockraft.php",
    "uninstall.php",
    "readme.txt",
    "license.txt",
    "includes/class-checkout.php",
    "includes/class-client.php",
    "includes/class-origin.php",
    "includes/class-held-edits.php",
    "includes/class-pairing.php",
    "includes/class-payload.php",
    "includes/class-pushes.php",
    "includes/class-quick-edit.php",
    "includes/class-reporter.php",
    "includes/class-settings.php",
    "includes/class-stock.php",
    "includes/class-write-log.php"
];

/// The start of the version's line in the plugin's header.
const VERSION_LINE: &str = " * Version:";

/// Stops `WordPress` from replacing the plugin with any of the same name in its public directory. That directory refuses
/// the line, so only the zip has it.
const NO_UPDATES_LINE: &str = " * Update URI: false\n";

/// The version in the plugin's header.
pub(super) fn version() -> Option<PluginVersion> {
    let mut lines = FILES.iter().flat_map(|(_, text)| text.lines());
    PluginVersion::parse(lines.find_map(|line| line.strip_prefix(VERSION_LINE))?.trim())
}

fn archive() -> io::Result<Vec<u8>> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let header = format!("{NO_UPDATES_LINE}{VERSION_LINE}");
    for (name, text) in FILES {
        zip.start_file(format!("stockraft/{name}"), SimpleFileOptions::default())?;
        zip.write_all(text.replace(VERSION_LINE, &header).as_bytes())?;
    }
    Ok(zip.finish()?.into_inner())
}

/// The plugin that protects the channel's checkout. It contains no secret.
#[utoipa::path(get, path = "/v1/channels/{channel}/checkout/plugin", operation_id = "get_checkout_plugin",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, content((Vec<u8> = "application/zip"))), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Response, Problem> {
    if !super::checkout_details(&admin, &name)?.has_plugin {
        return Err(Problem::missing(format!("there is no plugin for the kind of {name:?}")));
    }
    let zip = archive().map_err(|error| Problem::internal(error.to_string()))?;
    Ok(([(CONTENT_TYPE, "application/zip")], zip).into_response())
}
