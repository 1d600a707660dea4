//! The style, the script and the icon. They are in the binary, so the console works without a network.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::LazyLock;

use axum::http::header;
use axum::response::{IntoResponse, Response};

const STYLE: &str = include_str!("static/console.css");
const SCRIPT: &str = concat!(
    include_str!("static/idiomorph.js"),
    ";\n",
    include_str!("static/console.js"),
    include_str!("static/scan.js")
);
const ICON: &str = include_str!("static/icon.svg");

/// A hash of the files. It is part of their addresses, so that a browser may keep them for good.
pub(crate) static VERSION: LazyLock<u64> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    [STYLE, SCRIPT, ICON].hash(&mut hasher);
    hasher.finish()
});

/// The file at a path below `/console/`.
pub(crate) fn get(path: &str) -> Option<Response> {
    let (kind, text) = match path {
        "static/console.css" => ("text/css; charset=utf-8", STYLE),
        "static/console.js" => ("text/javascript; charset=utf-8", SCRIPT),
        "static/icon.svg" => ("image/svg+xml", ICON),
        _ => return None,
    };
    let kept = (header::CACHE_CONTROL, "max-age=31536000, immutable");
    Some(([(header::CONTENT_TYPE, kind), kept], text).into_response())
}
