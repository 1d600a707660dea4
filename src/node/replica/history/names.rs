//! The movements of a SKU under all names that it has had.

use std::cmp::Reverse;
use std::iter::Peekable;

use state::ledger::Movement;
use state::skus::PreviousSku;

use super::{Hash, History, HistoryError};

type Line = Result<(u64, Movement, Hash), HistoryError>;

/// The movements of several names, newest first. Within one entry, those of the first name come first.
pub struct SkuHistory<'a>(Vec<Peekable<Box<dyn Iterator<Item = Line> + 'a>>>);

impl History {
    /// The movements of [these names](state::Data::history_names), each from its newest entry backwards.
    #[must_use]
    pub fn of_names<'a>(&'a self, names: &'a [PreviousSku]) -> SkuHistory<'a> {
        let lines = |name: &'a PreviousSku| -> Box<dyn Iterator<Item = Line> + 'a> {
            Box::new(self.of_sku(&name.name, name.newest))
        };
        SkuHistory(names.iter().map(|name| lines(name).peekable()).collect())
    }
}

impl SkuHistory<'_> {
    /// The log index of each name's next movement: 0 after its last one, and the highest index for an error.
    pub fn positions(&mut self) -> Vec<u64> {
        let index = |line: &Line| line.as_ref().map_or(u64::MAX, |(index, ..)| *index);
        self.0.iter_mut().map(|lines| lines.peek().map_or(0, index)).collect()
    }

    /// The number of the name whose movement comes next, and its log index.
    pub fn head(&mut self) -> Option<(usize, u64)> {
        let open = self.positions().into_iter().enumerate().filter(|(_, index)| *index > 0);
        open.min_by_key(|(_, index)| Reverse(*index))
    }
}

impl Iterator for SkuHistory<'_> {
    type Item = Line;

    fn next(&mut self) -> Option<Line> {
        let (name, _) = self.head()?;
        self.0.get_mut(name)?.next()
    }
}
