//! Exact quantities with a part of a unit, such as the 0.25 kg that a kit takes of a component.
//!
//! Channels and the API count in integers. So a level has whole units and keeps a remainder, and writes a movement when
//! that passes a whole unit.

use core::cmp::Ordering;
use core::fmt;
use core::iter::Sum;
use core::ops::{Add, AddAssign, Mul, Neg, Sub, SubAssign};

use serde::{Deserialize, Serialize};

/// A quantity in fixed point. Its arithmetic saturates. Formats before 4 have only the whole units, as a plain integer.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Amount {
    /// The units, rounded down.
    whole: i64,
    /// `0 <= ticks < TICKS`.
    #[serde(with = "formats::since_4")]
    ticks: u32,
}

impl Amount {
    /// The ticks of one unit. Five decimals are exact, and so is a division by any number up to 16.
    pub const TICKS: i128 = 3_603_600_000;
    pub const ZERO: Self = Self { whole: 0, ticks: 0 };
    pub const ONE: Self = Self { whole: 1, ticks: 0 };
    /// The largest whole amount.
    pub const MAX: Self = Self { whole: i64::MAX, ticks: 0 };
    /// An ERP rounds the quantity of a movement by less than this: a hundredth.
    pub const ERP_STEP: Self = Self { whole: 0, ticks: 36_036_000 };

    /// The amount of so many [ticks](Self::TICKS).
    #[must_use]
    pub fn from_ticks(ticks: i128) -> Self {
        match i64::try_from(ticks.div_euclid(Self::TICKS)) {
            Ok(whole) => {
                Self { whole, ticks: ticks.rem_euclid(Self::TICKS).try_into().unwrap_or(0) }
            }
            Err(_) => if ticks < 0 { i64::MIN } else { i64::MAX }.into(),
        }
    }

    /// The amount in [ticks](Self::TICKS).
    #[must_use]
    pub fn ticks(self) -> i128 {
        i128::from(self.whole) * Self::TICKS + i128::from(self.ticks)
    }

    /// Returns true if it has no part of a unit.
    #[must_use]
    pub const fn is_whole(self) -> bool {
        self.ticks == 0
    }

    #[must_use]
    pub const fn floor(self) -> i64 {
        self.whole
    }

    #[must_use]
    pub fn ceil(self) -> i64 {
        self.whole.saturating_add(i64::from(!self.is_whole()))
    }

    /// The part beyond [`floor`](Self::floor).
    #[must_use]
    pub const fn remainder(self) -> Self {
        Self { whole: 0, ticks: self.ticks }
    }

    /// The amount, or zero if it is below.
    #[must_use]
    pub fn positive(self) -> Self {
        self.max(Self::ZERO)
    }

    /// The number of times that `each` fits into it, rounded down. An `each` that is not above zero counts as one unit.
    #[must_use]
    pub fn div_floor(self, each: Self) -> i64 {
        if each.is_whole() || each.whole < 0 {
            return self.whole.div_euclid(each.whole.max(1));
        }
        let times = self.ticks().div_euclid(each.ticks());
        times.try_into().unwrap_or(if times < 0 { i64::MIN } else { i64::MAX })
    }

    /// The number of times that `each` fits into it, rounded up.
    #[must_use]
    pub fn div_ceil(self, each: Self) -> i64 {
        (-self).div_floor(each).saturating_neg()
    }

    /// The product of two amounts, rounded up to a tick.
    #[must_use]
    pub fn times(self, other: Self) -> Self {
        let part = self.ticks().saturating_mul(other.ticks.into()).saturating_add(Self::TICKS - 1);
        self * other.whole + Self::from_ticks(part.div_euclid(Self::TICKS))
    }
}

impl From<i64> for Amount {
    fn from(whole: i64) -> Self {
        Self { whole, ticks: 0 }
    }
}

impl<T: Into<Self>> Add<T> for Amount {
    type Output = Self;

    fn add(self, other: T) -> Self {
        match other.into() {
            Self { whole, ticks: 0 } => Self { whole: self.whole.saturating_add(whole), ..self },
            other => Self::from_ticks(self.ticks() + other.ticks()),
        }
    }
}

impl<T: Into<Self>> Sub<T> for Amount {
    type Output = Self;

    fn sub(self, other: T) -> Self {
        match other.into() {
            Self { whole, ticks: 0 } => Self { whole: self.whole.saturating_sub(whole), ..self },
            other => Self::from_ticks(self.ticks() - other.ticks()),
        }
    }
}

impl Mul<i64> for Amount {
    type Output = Self;

    fn mul(self, factor: i64) -> Self {
        if self.is_whole() {
            return self.whole.saturating_mul(factor).into();
        }
        Self::from_ticks(self.ticks().saturating_mul(factor.into()))
    }
}

impl Neg for Amount {
    type Output = Self;

    fn neg(self) -> Self {
        Self::ZERO - self
    }
}

impl<T: Into<Self>> AddAssign<T> for Amount {
    fn add_assign(&mut self, other: T) {
        *self = *self + other;
    }
}

impl<T: Into<Self>> SubAssign<T> for Amount {
    fn sub_assign(&mut self, other: T) {
        *self = *self - other;
    }
}

impl Sum for Amount {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::ZERO, Add::add)
    }
}

impl PartialEq<i64> for Amount {
    fn eq(&self, other: &i64) -> bool {
        *self == Self::from(*other)
    }
}

impl PartialOrd<i64> for Amount {
    fn partial_cmp(&self, other: &i64) -> Option<Ordering> {
        Some(self.cmp(&Self::from(*other)))
    }
}

/// Writes up to six decimals, without zeros at the end.
impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MILLION: i128 = 1_000_000;
        let millionths = (self.ticks().abs() * MILLION + Self::TICKS / 2) / Self::TICKS;
        let sign = if self.whole < 0 { "-" } else { "" };
        let text = alloc::format!("{sign}{}.{:06}", millionths / MILLION, millionths % MILLION);
        f.write_str(text.trim_end_matches('0').trim_end_matches('.'))
    }
}

impl fmt::Debug for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    // In decimals, three thirds would leave a rest, and a unit would make only two kits.
    #[test]
    fn thirds_and_decimals_are_exact() {
        let part = |of| Amount::from_ticks(Amount::TICKS / of);
        assert_eq!([part(3) * 3, Amount::ERP_STEP * 100, part(8).times(part(2)) * 16], [1; 3]);
        let debt = part(4) - 1;
        assert_eq!(
            [debt.floor(), debt.ceil(), debt.div_floor(part(3)), debt.div_ceil(part(3))],
            [-1, 0, -3, -2]
        );
        assert_eq!(format!("{debt} {} {}", part(3) * 2, Amount::from(100)), "-0.75 0.666667 100");
        assert_eq!((part(2) + 9) * i64::MAX, Amount::MAX);
    }
}
