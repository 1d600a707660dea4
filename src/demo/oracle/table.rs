//! Formats a verdict as a row of a table.

use crate::{Verdict, WHOLE_PPM, WrongAtRest, percent};

/// The heading of the table. It has a column with the fill of each of these kinds of channel.
#[must_use]
pub fn heading(kinds: &[&str]) -> String {
    format!(
        "{:<28} {:<7} {:>6} {:>7} {:>11} {:>11} {:<26} {:>16} {:>9} {:>6} {:>10} {:>8} {:>8} | {}",
        "run",
        "hub",
        "fill %",
        "above %",
        "excused %",
        "unexcused %",
        "wrong at rest",
        "late",
        "oversold",
        "turned",
        "unreported",
        "findings",
        "needless",
        columns(kinds, str::to_string)
    )
}

impl Verdict {
    /// The results of one hub in one run: fill; units above the target; units below and above it with and without an excuse;
    /// wrong offers by seconds after the last event; changes that were late, late with an excuse, and all; units
    /// oversold and sold; units turned away; unreported offers, of all that stayed wrong through an audit; findings;
    /// needless questions, and all; fill by kind.
    #[must_use]
    pub fn row(&self, run: &str, hub: &str, kinds: &[&str]) -> String {
        let whole = &self.whole;
        let rests: Vec<String> = self.rests.iter().map(rest).collect();
        let fill = |kind: &str| {
            let fill = self.kinds.get(kind).map(|figures| percent(figures.fill_ppm()));
            fill.unwrap_or_default()
        };
        let causes = whole.oversold.iter().map(|(cause, units)| format!("  {units} {cause}"));
        let causes: Vec<String> = causes.collect();
        format!(
            "{run:<28} {hub:<7} {:>6} {:>7} {:>11} {:>11} {:<26} {:>16} {:>9} {:>6} {:>10} {:>8} {:>8} | {}{}",
            percent(whole.fill_ppm()),
            percent(whole.excess_ppm()),
            format!(
                "-{}/+{}",
                percent((WHOLE_PPM - whole.fill_ppm()).saturating_sub(whole.short_unexcused_ppm())),
                percent(whole.excess_ppm().saturating_sub(whole.excess_unexcused_ppm()))
            ),
            format!(
                "-{}/+{}",
                percent(whole.short_unexcused_ppm()),
                percent(whole.excess_unexcused_ppm())
            ),
            rests.join(" "),
            format!("{}+{}/{}", whole.late, whole.late_excused, whole.changes),
            format!("{}/{}", whole.oversold_units(), whole.sold),
            whole.turned_away,
            format!("{}/{}", self.unreported.len(), self.unreported.len() + self.reported),
            self.findings.len(),
            format!("{}/{}", self.needless.len(), self.questions),
            columns(kinds, fill),
            causes.concat(),
        )
    }
}

fn columns(kinds: &[&str], cell: impl Fn(&str) -> String) -> String {
    kinds.iter().map(|kind| format!("{:>11}", cell(kind))).collect::<Vec<_>>().join(" ")
}

/// The number of wrong offers after this many seconds.
fn rest(rest: &WrongAtRest) -> String {
    format!("{}:{}", rest.after_ms / 1_000, rest.wrong.len())
}
