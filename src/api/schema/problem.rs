//! The parts of an error for clients that word it themselves.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::errors::CodedError;
use crate::{OpenEnum, named_enum};

/// The parts of `detail`.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct ProblemParameters {
    /// The single errors, without the name of a file and without flags.
    pub errors: Vec<InputError>,
    /// The options of the request that may fix them: `columns`, `sheet`, `location`, `locations`, `new_skus`, `skip_bad`,
    /// `delivery` or `unless_large`.
    #[schema(value_type = Vec<String>)]
    pub options: Vec<OpenEnum<RequestOption>>,
}

/// One error in a request or its file.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct InputError {
    /// The line of the file; null if the error is about the whole input.
    pub line: Option<u64>,
    pub reason: String,
    /// The codes of `reason`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reason_codes: Vec<CodedError>,
}

named_enum! {
    RequestOption {
        Columns = "columns", Sheet = "sheet", Location = "location", Locations = "locations",
        NewSkus = "new_skus", SkipBad = "skip_bad", Delivery = "delivery",
        UnlessLarge = "unless_large",
    }
}
