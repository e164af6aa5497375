//! `vrrp_script`: a periodic health check that instances can track.

use std::num::NonZeroU32;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Command, Probe};
use crate::units::Weight;

/// The test that a `vrrp_script` performs: running a command, opening a file, or probing the network.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Test {
    /// Run a command; exit status 0 is success.
    Run(Command),
    /// `script "</path"`: success when the file can be opened for reading.
    Readable(String),
    /// `probe` lines: success when all of them succeed. Never empty in a configuration that the daemon accepts.
    Probes(Vec<Probe>),
    /// The `probe` lines of a `vrrp_instance`, whose results set its [`Rank`](crate::units::Rank).
    Ranking(Vec<Probe>),
}

/// A `vrrp_script` block.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VrrpScript {
    /// Name of the `vrrp_script` block.
    pub name: String,
    /// The `probe` lines or, without any, the command or file of `script`.
    pub test: Test,
    /// `interval`: time between the starts of two runs of the script. The default is 1 s.
    pub interval: Duration,
    /// `timeout`: a run of the script that takes longer is killed and has failed. The default is `interval`.
    pub timeout: Option<Duration>,
    /// `weight`: the default priority adjustment of `track_script` entries that name this script. 0 if not
    /// configured.
    pub weight: Weight,
    /// `weight N reverse`: by default, `track_script` entries invert the effect of the script's result.
    pub reverse: bool,
    /// `rise`: number of consecutive successes after which a failed script is up again. The default is 1.
    pub rise: NonZeroU32,
    /// `fall`: number of consecutive failures after which the script is considered failed. The default is 1.
    pub fall: NonZeroU32,
    /// `init_fail`: treat the script as failed until it first succeeds.
    pub init_fail: bool,
    /// The script's failures are ignored until its first success. This is set if no version of keepalived
    /// would run the script.
    pub unproven: bool,
}

impl VrrpScript {
    /// The end of the name of an instance's own check.
    pub(super) const RANKING_SUFFIX: &str = "/probe";

    /// Returns the name of the check for the `probe` lines of an instance.
    pub fn ranking_name(instance: &str) -> String {
        format!("{instance}{}", Self::RANKING_SUFFIX)
    }

    /// Creates the check for the `probe` lines of an instance.
    pub fn ranking(instance: &str, advert_interval: Duration, probes: Vec<Probe>) -> Self {
        /// The interval is also the timeout, and a busy service often misses a shorter one.
        const MIN_INTERVAL: Duration = Duration::from_millis(150);
        const FALL: NonZeroU32 = NonZeroU32::new(2).unwrap();

        Self {
            name: Self::ranking_name(instance),
            test: Test::Ranking(probes),
            // Two failed runs then take as long as the three missed adverts of a dead master.
            interval: (advert_interval * 3 / 2).max(MIN_INTERVAL),
            timeout: None,
            weight: Weight::FAULT,
            reverse: false,
            rise: NonZeroU32::MIN,
            fall: FALL,
            init_fail: false,
            unproven: false,
        }
    }

    /// Returns the instance whose `probe` lines the check runs, unless it is a `vrrp_script` block.
    pub fn ranked_instance(&self) -> Option<&str> {
        let Test::Ranking(_) = self.test else { return None };
        self.name.strip_suffix(Self::RANKING_SUFFIX)
    }

    /// Returns the `probe` lines of the check, which are empty if it runs a script.
    pub fn probes(&self) -> &[Probe] {
        match &self.test {
            Test::Probes(probes) | Test::Ranking(probes) => probes,
            Test::Run(_) | Test::Readable(_) => &[],
        }
    }

    /// Whether two `vrrp_script` blocks have the same configured settings, ignoring the derived flag
    /// [`Self::unproven`].
    pub fn is_same(&self, other: &Self) -> bool {
        *self == Self { unproven: self.unproven, ..other.clone() }
    }
}

/// A track script that the configuration defines or tracks, but that has no effect because of an error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OmittedScript {
    /// The name in the `vrrp_script` block or the `track_script` entry.
    pub name: String,
    /// Why the script has no effect, such as "/etc/check.sh does not exist". Bounded and escaped, and without the
    /// script's arguments.
    pub reason: String,
    /// The instances that should track the script and do not, in file order.
    pub instances: Vec<String>,
}
