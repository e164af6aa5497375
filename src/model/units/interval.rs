//! The advertisement interval: whole seconds in VRRPv2, centiseconds in VRRPv3.

use std::fmt;
use std::num::{NonZeroU8, NonZeroU16};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Version;

/// A VRRPv2 advertisement interval: 1 to 255 whole seconds (RFC 3768 §5.3.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Seconds(NonZeroU8);

impl Seconds {
    /// One second, the shortest VRRPv2 interval.
    pub const ONE: Self = Self(NonZeroU8::MIN);

    /// Creates a VRRPv2 interval from whole seconds. Returns `None` for 0.
    pub const fn new(seconds: u8) -> Option<Self> {
        match NonZeroU8::new(seconds) {
            Some(seconds) => Some(Self(seconds)),
            None => None,
        }
    }

    /// Returns the interval in whole seconds.
    pub const fn get(self) -> u8 {
        self.0.get()
    }
}

/// A VRRPv3 advertisement interval: 1 to 4095 centiseconds, in a 12-bit field (RFC 9568 §5.2.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Centiseconds(NonZeroU16);

impl Centiseconds {
    /// The longest VRRPv3 interval, 40.95 s, which is the most that 12 bits hold.
    pub const MAX: u16 = 4095;
    /// One centisecond, the shortest VRRPv3 interval.
    pub const MIN: Self = Self(NonZeroU16::MIN);

    /// Creates a VRRPv3 interval from centiseconds. Returns `None` for 0 and for values above [`Self::MAX`].
    pub const fn new(centiseconds: u16) -> Option<Self> {
        match NonZeroU16::new(centiseconds) {
            Some(value) if centiseconds <= Self::MAX => Some(Self(value)),
            _ => None,
        }
    }

    /// Rounds `duration` to the nearest centisecond. Returns `None` if the result is 0 or above [`Self::MAX`].
    pub fn from_duration(duration: Duration) -> Option<Self> {
        Self::new(u16::try_from((duration.as_micros() + 5_000) / 10_000).ok()?)
    }

    /// Returns the interval in centiseconds.
    pub const fn get(self) -> u16 {
        self.0.get()
    }
}

/// An advertisement interval (`advert_int`) in the unit of its VRRP version.
///
/// An instance's version is derived from its interval, so a VRRPv2 instance with centiseconds cannot be
/// represented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AdvertInterval {
    /// A VRRPv2 advertisement interval, in whole seconds.
    V2(Seconds),
    /// A VRRPv3 advertisement interval, in centiseconds.
    V3(Centiseconds),
}

impl AdvertInterval {
    /// Returns the VRRP version of this advertisement interval: 2 for seconds, 3 for centiseconds.
    pub const fn version(self) -> Version {
        match self {
            Self::V2(_) => Version::V2,
            Self::V3(_) => Version::V3,
        }
    }

    /// Converts the interval to a `Duration`.
    pub const fn duration(self) -> Duration {
        match self {
            Self::V2(seconds) => Duration::from_secs(seconds.get() as u64),
            Self::V3(centiseconds) => Duration::from_millis(centiseconds.get() as u64 * 10),
        }
    }
}

impl fmt::Display for AdvertInterval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::V2(seconds) => write!(f, "{} s", seconds.get()),
            Self::V3(centiseconds) => {
                write!(f, "{}.{:02} s", centiseconds.get() / 100, centiseconds.get() % 100)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn centiseconds_at_their_edges() {
        let cases = [
            (4_999, None),
            (5_000, Some(1)),
            (1_000_000, Some(100)),
            (40_950_000, Some(4095)),
            (40_954_999, Some(4095)),
            (40_955_000, None),
        ];
        for (us, want) in cases {
            let got = Centiseconds::from_duration(Duration::from_micros(us)).map(Centiseconds::get);
            assert_eq!(got, want, "{us} us");
        }
        assert_eq!(Centiseconds::new(0), None);
        assert_eq!(Centiseconds::new(4096), None);
    }

    #[test]
    fn each_version_has_its_unit() {
        let v2 = AdvertInterval::V2(Seconds::new(100).unwrap());
        let v3 = AdvertInterval::V3(Centiseconds::new(100).unwrap());
        assert_eq!((v2.version(), v2.duration()), (Version::V2, Duration::from_secs(100)));
        assert_eq!((v3.version(), v3.duration()), (Version::V3, Duration::from_secs(1)));
    }
}
