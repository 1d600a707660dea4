//! The rows of our own export that a person has edited. The others are old quantities, and no count.

use sheets::exported::{ExportedLevel, ExportedRow};
use sheets::stock::check_units;
use state::{Data, Millis};

use super::chunks::PlannedLevel;
use runtime::clock::rfc3339;

/// The units to set for a row of this cluster's export; `None` if it was not edited. With `is_available`, they are the
/// available ones.
pub(super) fn edited_units(
    data: &Data,
    level: &PlannedLevel,
    row: &ExportedRow,
    is_available: bool,
) -> Result<Option<i64>, String> {
    let (sku, location) = (&level.sku, &level.location);
    let (on_hand, available) =
        data.level(sku, location).map_or((0, 0), |now| (now.on_hand, now.available()));
    let ExportedLevel { on_hand: had, available: had_available, at, .. } = row.original;
    let (field, exported, requested, now) = match (row.on_hand, row.available) {
        (None, None) => return Ok(None),
        (Some(one), Some(other))
            if one.saturating_sub(had) != other.saturating_sub(had_available) =>
        {
            return Err(
                "on_hand and available were changed by different amounts; edit one of them".into(),
            );
        }
        (Some(requested), _) => ("on_hand", had, requested, on_hand),
        (None, Some(requested)) => ("available", had_available, requested, available),
    };
    check_units(field, requested, false)?;
    // A count with a time of its own is placed among the movements, so it cannot conflict with them.
    if level.at.is_some() {
        let is_read = is_available || row.on_hand.is_some();
        return is_read
            .then_some(Some(requested))
            .ok_or("available: a count with a time needs on_hand".into());
    }
    if now != requested && (now != exported || is_counted_after(data, level, at)) {
        return Err(format!(
            "conflict: {field} of {sku:?} at {location:?} was {exported} at the export ({}). The file has {requested}, but \
             the stock has changed too, and is {now}. Export again, and repeat this edit",
            rfc3339(at)
        ));
    }
    Ok(Some((requested - now).saturating_add(if is_available { available } else { on_hand })))
}

fn is_counted_after(data: &Data, level: &PlannedLevel, time: Millis) -> bool {
    data.standing_count(&level.sku, &level.location).is_some_and(|count| count.at > time)
}
