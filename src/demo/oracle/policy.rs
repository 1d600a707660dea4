//! Channels, and the quantity that each offer should show.

use crate::Units;

/// The whole of something in millionths.
pub const WHOLE_PPM: u64 = 1_000_000;

/// A channel that sells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SellingChannel {
    /// The name that events use.
    pub name: String,
    /// Its kind. Figures are grouped by kind.
    pub kind: String,
    /// Its weight in `split`. The share of a channel is proportional to its weight.
    pub weight: u32,
    /// The number of units that it does not show.
    pub buffer: Units,
}

/// How stock is divided between channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SharingPolicy {
    /// Each offer shows all available units, less its buffer.
    Shared,
    /// Each offer shows a share, less its buffer. A sale is taken from the share of the channel that sold.
    Split {
        /// An offer is low if it shows less than this part of its target.
        low_share_ppm: u64,
    },
}

impl SharingPolicy {
    /// Returns true if each offer shows a share.
    #[must_use]
    pub const fn is_split(self) -> bool {
        matches!(self, Self::Split { .. })
    }

    /// The target of each channel's offer. In `split` it is the share by weight. Shares are kept after sales, so
    /// other distributions are right too.
    pub(crate) fn targets(self, available: Units, channels: &[&SellingChannel]) -> Vec<Units> {
        let shares = match self {
            Self::Shared => vec![available; channels.len()],
            Self::Split { .. } => {
                parts(available, &channels.iter().map(|channel| channel.weight).collect::<Vec<_>>())
            }
        };
        let less = |(share, channel): (Units, &&SellingChannel)| (share - channel.buffer).max(0);
        shares.into_iter().zip(channels).map(less).collect()
    }
}

/// Divides units in proportion to weights. Units that are left over go to the largest remainders.
pub(crate) fn parts(units: Units, weights: &[u32]) -> Vec<Units> {
    let total: i128 = weights.iter().map(|weight| i128::from(*weight)).sum();
    let units = i128::from(units.max(0));
    if total == 0 {
        return vec![0; weights.len()];
    }
    let product = |weight: &u32| units * i128::from(*weight);
    let mut parts: Vec<i128> = weights.iter().map(|weight| product(weight) / total).collect();
    let mut left_over = units - parts.iter().sum::<i128>();
    let mut by_remainder: Vec<(i128, &mut i128)> =
        weights.iter().map(|weight| -(product(weight) % total)).zip(&mut parts).collect();
    by_remainder.sort_by_key(|(remainder, _)| *remainder);
    for (_, part) in by_remainder {
        if left_over > 0 {
            *part += 1;
            left_over -= 1;
        }
    }
    parts.into_iter().map(|part| Units::try_from(part).unwrap_or(Units::MAX)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn channel(weight: u32, buffer: Units) -> SellingChannel {
        SellingChannel { name: String::new(), kind: String::new(), weight, buffer }
    }

    // If the judge assigned a unit twice or lost one, it would find every offer of the SKU wrong.
    #[test]
    fn parts_add_up_to_the_unit() {
        assert_eq!(parts(7, &[50, 30, 20]), [4, 2, 1]);
        assert_eq!(parts(1, &[1, 1, 1]), [1, 0, 0]);
        assert_eq!(parts(5, &[0, 0]), [0, 0]);
        for units in 0..200 {
            assert_eq!(parts(units, &[30, 22, 16, 14, 10, 8]).iter().sum::<Units>(), units);
        }
    }

    #[test]
    fn targets_follow_the_policy() {
        let (first, second) = (channel(3, 1), channel(1, 2));
        let both = [&first, &second];
        assert_eq!(SharingPolicy::Shared.targets(8, &both), [7, 6]);
        assert_eq!(SharingPolicy::Split { low_share_ppm: 0 }.targets(8, &both), [5, 0]);
        // More units were sold than there were.
        assert_eq!(SharingPolicy::Shared.targets(-3, &both), [0, 0]);
    }
}
