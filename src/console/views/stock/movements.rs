//! The movements that a person has typed.

use sha2::{Digest, Sha256};

use crate::filters::sentence;
use crate::reply::Rejection;
use crate::visit::{Visit, whole};
use client::calls;
use schema::errors::worded;
use schema::movements::{
    MovementInput, MovementResults, MovementType, MovementsQuery, MovementsRequest,
};
use schema::problem::RequestOption;
use schema::stock::StockDetails;

/// The text of a field for the units on hand.
#[derive(Clone, Copy)]
pub(super) enum OnHand {
    /// All units that are there.
    Counted(i64),
    /// A difference, such as `+3` or `-1`.
    Changed(i64),
}

impl OnHand {
    pub(super) fn read(label: &str, text: &str) -> Result<Self, Rejection> {
        let text = text.trim();
        let Some(rest) = text.strip_prefix(['+', '-', '−']) else {
            return whole(label, text).map(Self::Counted);
        };
        match whole(label, rest)? {
            ..=0 => Err(Rejection::new(format!("{label}: write a difference such as +3 or -1."))),
            units => Ok(Self::Changed(if text.starts_with('+') { units } else { -units })),
        }
    }

    /// The adjustment of a SKU that was just read.
    pub(super) fn adjustment(
        self,
        stock: &StockDetails,
        location: &str,
        reason: &str,
    ) -> MovementInput {
        let (quantity, count) = match self {
            Self::Changed(units) => (Some(units), None),
            Self::Counted(units) => (None, Some(units)),
        };
        MovementInput {
            kind: MovementType::Adjustment.into(),
            sku: stock.sku.clone(),
            quantity,
            count,
            as_of: count.and(Some(stock.as_of.index)),
            location: Some(location.into()),
            reason: Some(reason.into()),
            ..MovementInput::default()
        }
    }
}

/// Records the movements of an action once, and asks first if one is implausible. The inner error has the ledger's reasons.
pub(super) async fn record(
    visit: &Visit,
    mut movements: Vec<MovementInput>,
) -> Result<Result<(), Rejection>, Rejection> {
    // A repeated action may leave out the rows that are done, so an id must not depend on a position.
    for movement in &mut movements {
        let sku =
            Sha256::digest(&movement.sku).first_chunk().copied().map_or(0, u64::from_be_bytes);
        movement.id = format!("console:{}:{sku:x}", visit.once());
    }
    let query = MovementsQuery { unless_large: !visit.has("sure") };
    let call = calls::book_movements(&MovementsRequest { movements, atomic: true }).query(&query);
    let recorded: MovementResults = match visit.fetch_without_key(call).await {
        Err(uncertainty) if uncertainty.options.contains(&RequestOption::UnlessLarge) => {
            let question = Rejection::new(format!("Is this right? {}", uncertainty.text));
            return Err(question.offer("Yes, apply it", visit.repeat_url("sure")));
        }
        recorded => recorded?,
    };
    let reasons = recorded
        .results
        .iter()
        .filter_map(|result| Some(worded(result.why.as_ref()?, &result.why_codes)));
    let mut reasons: Vec<String> = reasons.map(|reason| sentence(&reason)).collect();
    reasons.sort();
    reasons.dedup();
    Ok(if reasons.is_empty() { Ok(()) } else { Err(Rejection::new(reasons.join("\n"))) })
}
