//! Feeds: warehouses and suppliers that send their levels again and again.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::changes::{FileQuery, Imported, LocationQuery};
use crate::{OpenEnum, named_enum};

/// The settings of a feed.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct FeedDefinition {
    /// The URL that the leader fetches, with `user:password@` if it needs that. Without it, the feed gets an address to
    /// upload to.
    pub url: Option<String>,
    /// Seconds between two files: 3600 for a URL if not given. An upload that is twice as late is an error.
    pub every_s: Option<u64>,
    pub file: FileQuery,
    pub places: LocationQuery,
    /// `keep` (the default) or `zero`: what becomes of a level at its locations that a file lacks.
    #[schema(value_type = Option<String>)]
    pub missing: Option<OpenEnum<MissingLevels>>,
    /// Create the SKUs that are unknown. Otherwise their rows are left out.
    pub new_skus: bool,
    /// Apply a file however much it changes. Otherwise a large change waits for a person.
    pub never_hold: bool,
    /// Replace the address to upload to.
    pub new_secret: bool,
    /// Follow redirects to other servers in the node's own network: loopback, private and link-local addresses.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub private_redirects: bool,
}

/// A feed.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct FeedDetails {
    pub name: String,
    /// Its settings. The URL lacks its password, path and query, which may be secret.
    pub definition: FeedDefinition,
    /// Only after its creation: the path to upload to, on the listener for webhooks. It is not shown again.
    pub upload_path: Option<String>,
    /// `new`, `ok`, `held`, `failing` or `late`.
    #[schema(value_type = String)]
    pub status: OpenEnum<FeedStatus>,
    /// Warnings for a person, each with its fix.
    pub trouble: Option<String>,
    /// When a file last came, or could not be fetched.
    pub tried: Option<String>,
    /// Its newest change.
    pub change: Option<u64>,
}

/// What became of a feed's file.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct FeedResult {
    /// `booked`; `held`; `same`, if the file is known already; `previewed`.
    #[schema(value_type = String)]
    pub status: OpenEnum<FeedOutcome>,
    /// Null for a file that is known already.
    pub import: Option<Imported>,
}

named_enum! { MissingLevels { Keep = "keep", Zero = "zero" } }
named_enum! { FeedStatus { New = "new", Ok = "ok", Held = "held", Failing = "failing", Late = "late" } }
named_enum! { FeedOutcome { Booked = "booked", Held = "held", Same = "same", Previewed = "previewed" } }
