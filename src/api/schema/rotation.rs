//! The rotation of the cluster's CA, its key and its invitations.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Named as _, OpenEnum, named_enum};

named_enum! {
    /// The steps of a rotation, in order.
    RotationStage { Distribute = "distribute", Reissue = "reissue", Retire = "retire", AddKey = "add_key", Reseal = "reseal" }
}

/// The settings of a rotation.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RotationRequest {
    /// True to leave the CA as it is. A node without `peer_tls.ca_key` always does.
    #[serde(default)]
    pub keep_ca: bool,
}

/// The last rotation, and the need for another.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct RotationStatus {
    /// The unfinished rotation.
    pub running: Option<RotationProgress>,
    /// When the last one finished.
    pub finished_at: Option<String>,
    /// The ids of removed nodes that hold keys in use.
    pub exposed_to: Vec<u64>,
    /// True if credentials are sealed with a key that nobody has exported.
    pub needs_export: bool,
}

/// An unfinished rotation.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct RotationProgress {
    pub began_at: String,
    pub replaces_ca: bool,
    /// `distribute`, `reissue`, `retire`, `add_key` or `reseal`.
    #[schema(value_type = String)]
    pub step: OpenEnum<RotationStage>,
    /// The members that have not finished this step.
    pub waits_for: Vec<AwaitedMember>,
}

/// A member that a rotation waits for.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct AwaitedMember {
    pub id: u64,
    /// The reason why it cannot finish the step.
    pub failure: Option<String>,
}

impl RotationProgress {
    /// The progress as one line for people.
    #[must_use]
    pub fn summary(&self) -> String {
        let number = RotationStage::ALL.iter().take_while(|step| self.step != **step).count() + 1;
        let step = format!("step {number} of {} ({})", RotationStage::ALL.len(), self.step.name());
        let named = self.waits_for.iter().map(|AwaitedMember { id, failure }| {
            failure
                .as_ref()
                .map_or_else(|| format!("node {id}"), |reason| format!("node {id} ({reason})"))
        });
        let named = named.collect::<Vec<_>>().join(", ");
        if named.is_empty() { step } else { format!("{step} waits for {named}") }
    }
}
