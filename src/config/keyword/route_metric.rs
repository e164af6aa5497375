//! Parses route metrics such as `mtu`, `rtt` and `congctl`.

use vrrpd_model::config::{CongestionControl, MetricValue, Route, RouteMetric};

use super::line::{Line, Rejected, U32, Words, expected, number};
use super::number::decimal;
use crate::text::Word;

/// The syntax of a route metric's value.
enum Syntax {
    /// A route metric whose value is a number, optionally preceded by `lock`.
    Lockable,
    /// A route metric that is a time (`[lock] TIME`). The field is the number of kernel units per millisecond.
    Time(u32),
    /// A route metric whose value is a plain number, up to the given maximum.
    Plain(i64),
    /// The route metric `features`, whose only valid value is `ecn`.
    Features,
}

/// The name, kernel attribute and syntax of each numeric route metric.
const METRICS: [(&str, RouteMetric, Syntax); 15] = [
    ("mtu", RouteMetric::Mtu, Syntax::Lockable),
    ("advmss", RouteMetric::AdvMss, Syntax::Lockable),
    ("reordering", RouteMetric::Reordering, Syntax::Lockable),
    ("cwnd", RouteMetric::Cwnd, Syntax::Lockable),
    ("ssthresh", RouteMetric::SsThresh, Syntax::Lockable),
    ("rtt", RouteMetric::Rtt, Syntax::Time(8)),
    ("rttvar", RouteMetric::RttVar, Syntax::Time(4)),
    ("rto_min", RouteMetric::RtoMin, Syntax::Time(1)),
    ("window", RouteMetric::Window, Syntax::Plain(U32)),
    ("initcwnd", RouteMetric::InitCwnd, Syntax::Plain(U32)),
    ("initrwnd", RouteMetric::InitRwnd, Syntax::Plain(U32)),
    ("hoplimit", RouteMetric::HopLimit, Syntax::Plain(255)),
    ("quickack", RouteMetric::QuickAck, Syntax::Plain(1)),
    ("fastopen_no_cookie", RouteMetric::FastOpenNoCookie, Syntax::Plain(1)),
    ("features", RouteMetric::Features, Syntax::Features),
];

/// Parses a route metric into `route`. Returns `false` if `word` is not the name of a metric.
pub(super) fn metric(
    route: &mut Route,
    word: &Word,
    words: &mut Words<'_>,
    line: &mut Line<'_, '_>,
) -> Result<bool, Rejected> {
    if &**word == "congctl" {
        let (name, locked) = lockable(word, words)?;
        route.congestion_control = Some(CongestionControl { name: name.to_string(), locked });
        return Ok(true);
    }
    let Some((_, kind, syntax)) = METRICS.iter().find(|(name, ..)| *name == &**word) else {
        return Ok(false);
    };
    let (value, locked) = match syntax {
        Syntax::Lockable | Syntax::Time(_) => lockable(word, words)?,
        Syntax::Plain(_) | Syntax::Features => (words.value(word)?, false),
    };
    match *syntax {
        Syntax::Lockable => store(route, *kind, parse_u32(value)?, locked),
        Syntax::Time(per_ms) => store(route, *kind, time(value, per_ms, line)?, locked),
        Syntax::Plain(max) => store(route, *kind, number(value, 0, max)?, locked),
        Syntax::Features if &**value == "ecn" => store(route, *kind, RouteMetric::ECN, locked),
        Syntax::Features => line.reject(expected(value, "ecn")),
    }
    Ok(true)
}

/// Sets a metric of `route`, replacing any earlier value. A metric that was given with `lock` stays locked.
fn store(route: &mut Route, kind: RouteMetric, value: u32, locked: bool) {
    let before = route.metrics.get(&kind).is_some_and(|before| before.locked);
    route.metrics.insert(kind, MetricValue { value, locked: locked || before });
}

pub(super) fn parse_u32(word: &Word) -> Result<u32, Rejected> {
    number(word, 0, U32)
}

/// Parses the value of a route metric, optionally preceded by `lock`. Returns the value and whether it is locked.
fn lockable<'l>(word: &Word, words: &mut Words<'l>) -> Result<(&'l Word, bool), Rejected> {
    let value = words.value(word)?;
    if &**value == "lock" { Ok((words.value(value)?, true)) } else { Ok((value, false)) }
}

/// Parses a time-valued route metric such as `rtt` into the kernel's unit, of which there are `per_ms` in a
/// millisecond. A number without a suffix is already in that unit.
fn time(word: &Word, per_ms: u32, line: &mut Line<'_, '_>) -> Result<u32, Rejected> {
    const MIN_MICROS: i64 = 200_000;
    const MAX_MICROS: i64 = 120_000_000;
    let want = "0.2 to 120 seconds";
    let lower = word.to_ascii_lowercase();
    let units = [("ms", 1000, 3), ("secs", 1, 3), ("sec", 1, 3), ("s", 1, 3)];
    let with_unit =
        units.iter().find_map(|(unit, parts, places)| Some((lower.strip_suffix(unit)?, *parts, *places)));
    let (digits, parts, places) = with_unit.unwrap_or((&lower, 1000 * i64::from(per_ms), 0));
    let read = decimal(digits, places).ok_or_else(|| expected(word, want))?;
    let micros = read.micros / parts;
    if micros > MAX_MICROS {
        return Err(expected(word, want));
    }
    if read.rounded {
        line.adjusted_with_warning(
            word.position,
            format!("value has more than {places} decimal places and is rounded"),
        );
    }
    if micros < MIN_MICROS {
        line.adjusted(word.position, format!("value must be {want}; 0.2 seconds is used"));
    }
    u32::try_from(micros.max(MIN_MICROS) * i64::from(per_ms) / 1000).map_err(|_| expected(word, want))
}
