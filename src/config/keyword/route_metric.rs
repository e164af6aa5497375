//! Parses route metrics such as `mtu`, `rtt` and `congctl`.

use vrrpd_model::config::{CongestionControl, MetricValue, Route, RouteMetric};

use super::line::{Line, LineResult, Rejected, expected, number};
use super::number::decimal;
use super::words::Words;
use crate::text::Word;

const U32: i64 = 4_294_967_295;

/// Parses a metric into `route`. Returns `None` if `word` is not the name of a metric.
pub(super) fn metric(
    route: &mut Route,
    word: &Word,
    words: &mut Words<'_>,
    line: &mut Line<'_, '_>,
) -> Option<LineResult> {
    if let Some(kind) = integer_kind(word) {
        return Some(
            lockable(word, words).and_then(|(value, locked)| keep(route, kind, parse_u32(value)?, locked)),
        );
    }
    if let Some((kind, per_ms)) = time_kind(word) {
        return Some(
            lockable(word, words)
                .and_then(|(value, locked)| keep(route, kind, time(value, per_ms, line)?, locked)),
        );
    }
    if &**word == "congctl" {
        return Some(lockable(word, words).map(|(name, locked)| {
            route.congestion_control = Some(CongestionControl { name: name.to_string(), locked });
        }));
    }
    let (kind, max) = plain_kind(word)?;
    Some(words.value(word).and_then(|value| plain(route, kind, value, max, line)))
}

/// Looks up an integer route metric that supports `lock`, by name.
fn integer_kind(word: &str) -> Option<RouteMetric> {
    Some(match word {
        "mtu" => RouteMetric::Mtu,
        "advmss" => RouteMetric::AdvMss,
        "reordering" => RouteMetric::Reordering,
        "cwnd" => RouteMetric::Cwnd,
        "ssthresh" => RouteMetric::SsThresh,
        _ => return None,
    })
}

/// Looks up a time-valued route metric, which supports `lock`. Also returns the kernel's units per
/// millisecond.
fn time_kind(word: &str) -> Option<(RouteMetric, u32)> {
    Some(match word {
        "rtt" => (RouteMetric::Rtt, 8),
        "rttvar" => (RouteMetric::RttVar, 4),
        "rto_min" => (RouteMetric::RtoMin, 1),
        _ => return None,
    })
}

/// Looks up a route metric that does not support `lock`. Also returns its maximum value.
fn plain_kind(word: &str) -> Option<(RouteMetric, i64)> {
    Some(match word {
        "window" => (RouteMetric::Window, U32),
        "initcwnd" => (RouteMetric::InitCwnd, U32),
        "initrwnd" => (RouteMetric::InitRwnd, U32),
        "hoplimit" => (RouteMetric::HopLimit, 255),
        "quickack" => (RouteMetric::QuickAck, 1),
        "fastopen_no_cookie" => (RouteMetric::FastOpenNoCookie, 1),
        "features" => (RouteMetric::Features, 0),
        _ => return None,
    })
}

fn plain(route: &mut Route, kind: RouteMetric, word: &Word, max: i64, line: &mut Line<'_, '_>) -> LineResult {
    match kind {
        RouteMetric::Features if &**word == "ecn" => keep(route, kind, RouteMetric::ECN, false),
        RouteMetric::Features => {
            line.reject(expected(word, "ecn"));
            Ok(())
        }
        _ => keep(route, kind, number(word, 0, max)?, false),
    }
}

/// Stores a metric. The last value applies, but a `lock` on any occurrence is kept.
fn keep(route: &mut Route, kind: RouteMetric, value: u32, locked: bool) -> LineResult {
    let before = route.metrics.get(&kind).is_some_and(|before| before.locked);
    route.metrics.insert(kind, MetricValue { value, locked: locked || before });
    Ok(())
}

/// Parses a `u32`.
pub(super) fn parse_u32(word: &Word) -> Result<u32, Rejected> {
    number(word, 0, U32)
}

/// Parses `[lock] VALUE`.
fn lockable<'l>(word: &Word, words: &mut Words<'l>) -> Result<(&'l Word, bool), Rejected> {
    let value = words.value(word)?;
    if &**value == "lock" { Ok((words.value(value)?, true)) } else { Ok((value, false)) }
}

/// Parses a time into the kernel's units, `per_ms` of which make a millisecond. A number without a suffix is
/// already in those units.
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
        line.adjusted(word.position, format!("take {places} decimal places here; the value is rounded"));
    }
    if micros < MIN_MICROS {
        line.adjusted(word.position, format!("have {want} here; 0.2 seconds are used"));
    }
    u32::try_from(micros.max(MIN_MICROS) * i64::from(per_ms) / 1000).map_err(|_| expected(word, want))
}
