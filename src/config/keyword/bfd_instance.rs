//! The `bfd_instance` block: a BFD session to one neighbour.

use std::net::IpAddr;
use std::num::NonZeroU8;
use std::time::Duration;

use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{IfName, Weight};

use super::line::{Line, LineResult, Rejected, expected, number, plain_address};
use super::number::decimal;
use super::table::{Keyword, Table};
use crate::context::{BfdProperties, Context, TrackDefaults};
use crate::draft::{Draft, Located};
use crate::problem_kind::ProblemKind;
use crate::text::Position;
use crate::tree::Statement;

type Row = Keyword<BfdDraft>;

/// Maximum length of a BFD session name in bytes.
const MAX_NAME_LEN: usize = 31;
/// keepalived's default IPv6 hop limit. Routers that follow RFC 5881 §5 require 255.
const KEEPALIVED_HOP_LIMIT: u8 = 64;

pub(super) static BFD_INSTANCE: Table<BfdDraft> = Table::new(
    "bfd_instance",
    &[
        Row::words("neighbor_ip", "<address>[%<interface>]", neighbor),
        Row::words("neighbour_ip", "<address>[%<interface>]", neighbor),
        Row::words("source_ip", "<address>", |d, l| {
            let word = l.first()?;
            d.source = Some(Located::new(plain_address(word)?, word.position));
            Ok(())
        }),
        Row::words("min_rx", "<milliseconds>", |d, l| {
            d.min_rx = Some(milliseconds(l, 1)?);
            Ok(())
        }),
        Row::words("min_tx", "<milliseconds>", |d, l| {
            d.min_tx = Some(milliseconds(l, 1)?);
            Ok(())
        }),
        Row::words("idle_tx", "<milliseconds>", |d, l| {
            d.idle_tx = Some(milliseconds(l, 1000)?);
            Ok(())
        }),
        Row::words("multiplier", "<1-255>", |d, l| {
            d.multiplier = NonZeroU8::new(l.number(1, 255)?);
            Ok(())
        }),
        Row::flag("passive", |d| d.passive = true),
        Row::words("ttl", "<1-255>", ttl),
        Row::words("hoplimit", "<1-255>", ttl),
        Row::words("max_hops", "<-1..255>", |d, l| {
            let hops: i16 = l.number(-1, 255)?;
            d.max_hops = Some(Located::new(u8::try_from(hops).unwrap_or(u8::MAX), l.position()));
            Ok(())
        }),
        Row::boolean("multihop", |d, yes| d.multihop = yes),
        Row::words("weight", "<-253..253> [reverse]", weight),
        Row::flag("vrrp", |d| d.for_vrrp = true),
        Row::flag("checker", |d| d.for_checkers = true),
    ],
);

/// A `bfd_instance` block that is being parsed.
#[derive(Debug, Default)]
pub(super) struct BfdDraft {
    neighbor: Option<IpAddr>,
    /// The `neighbor_ip` keyword is present. If its value is invalid, the error has already been reported.
    neighbor_given: bool,
    /// The interface or VRF after the `%` in `neighbor_ip`.
    interface: Option<IfName>,
    source: Option<Located<IpAddr>>,
    min_rx: Option<Duration>,
    min_tx: Option<Duration>,
    idle_tx: Option<Duration>,
    multiplier: Option<NonZeroU8>,
    passive: bool,
    ttl: Option<NonZeroU8>,
    max_hops: Option<Located<u8>>,
    multihop: bool,
    weight: Weight,
    reverse: bool,
    for_vrrp: bool,
    for_checkers: bool,
}

/// Parses a `bfd_instance` block. An invalid or duplicate session is reported and dropped.
pub(super) fn open(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let Some(name) = statement.words.get(1) else { return };
    if name.len() > MAX_NAME_LEN {
        let want = format!("a name of at most {MAX_NAME_LEN} characters");
        let rejected = expected(name, want);
        return context.problems.add(rejected.position, rejected.problem);
    }
    if context.defined.bfd_instances.contains_key(&**name) {
        let problem = ProblemKind::Redefined { kind: "bfd_instance", name: name.to_string() };
        return context.problems.add(name.position, problem);
    }
    let mut block = BfdDraft::default();
    BFD_INSTANCE.parse(statement, &mut block, context);
    context.defined.bfd_instances.insert(name.to_string(), block.properties());
    context.defined.bfd_positions.insert(name.to_string(), name.position);
    let interface = block.interface.take();
    let Some(made) = block.finish(name.to_string(), name.position, context) else { return };
    let is_twin = |known: &&BfdInstance| {
        same_session(known, &made) && draft.bfd_interfaces.get(&known.name) == interface.as_ref()
    };
    if let Some(twin) = draft.bfd_instances.iter().find(is_twin) {
        let what = format!("`{}` duplicates the session of `{}` and is ignored", made.name, twin.name);
        return context.adjusted(name.position, "bfd_instance", what);
    }
    draft.bfd_interfaces.extend(interface.map(|interface| (made.name.clone(), interface)));
    draft.bfd_instances.push(made);
}

/// Whether a received BFD packet could match both sessions.
fn same_session(one: &BfdInstance, two: &BfdInstance) -> bool {
    let sources = matches!((one.source, two.source), (Some(one), Some(two)) if one != two);
    one.neighbor == two.neighbor && one.multihop == two.multihop && !sources
}

impl BfdDraft {
    /// Returns the BFD session's properties that other blocks depend on. A session with neither `vrrp` nor
    /// `checker` is available to both instances and health checks.
    fn properties(&self) -> BfdProperties {
        let both = self.for_vrrp == self.for_checkers;
        BfdProperties {
            weight: TrackDefaults { weight: self.weight, reverse: self.reverse },
            for_vrrp: both || self.for_vrrp,
            for_checkers: both || self.for_checkers,
        }
    }

    fn finish(self, name: String, position: Position, context: &mut Context<'_>) -> Option<BfdInstance> {
        let properties = self.properties();
        let Self {
            neighbor,
            neighbor_given,
            source,
            min_rx,
            min_tx,
            idle_tx,
            multiplier,
            passive,
            ttl,
            max_hops,
            multihop,
            weight,
            reverse,
            // `open` and `properties` have already applied these fields.
            interface: _,
            for_vrrp: _,
            for_checkers: _,
        } = self;
        let Some(neighbor) = neighbor else {
            if !neighbor_given {
                let what = format!("`{name}` has no `neighbor_ip` and is ignored");
                context.adjusted(position, "bfd_instance", what);
            }
            return None;
        };
        if let Some(source) = source.as_ref().filter(|source| source.value.is_ipv4() != neighbor.is_ipv4()) {
            let what = "has a different address family than `neighbor_ip`; the bfd_instance is ignored";
            context.adjusted(source.position, "source_ip", what);
            return None;
        }
        // A keepalived peer sends this hop limit by default, and keepalived counts hops down from it.
        let default_ttl = if neighbor.is_ipv6() { KEEPALIVED_HOP_LIMIT } else { u8::MAX };
        let expected = ttl.map_or(default_ttl, NonZeroU8::get);
        if let Some(hops) = max_hops.as_ref().filter(|hops| hops.value > expected) {
            context.adjusted_rejecting_reload(
                hops.position,
                "max_hops",
                format!("is greater than the TTL; {expected} is used"),
            );
        }
        let max_hops = max_hops.map_or(0, |hops| hops.value.min(expected));
        let ms = Duration::from_millis;
        Some(BfdInstance {
            name,
            neighbor,
            source: source.map(|source| source.value),
            min_rx: min_rx.unwrap_or(ms(10)),
            min_tx: min_tx.unwrap_or(ms(10)),
            idle_tx: idle_tx.unwrap_or(ms(1000)),
            multiplier: multiplier.or(NonZeroU8::new(5))?,
            passive,
            ttl: ttl.unwrap_or(NonZeroU8::MAX),
            max_hops,
            least_ttl: expected.saturating_sub(max_hops),
            multihop,
            weight,
            reverse,
            for_vrrp: properties.for_vrrp,
            for_checkers: properties.for_checkers,
        })
    }
}

fn neighbor(draft: &mut BfdDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.neighbor_given = true;
    draft.neighbor = None;
    draft.interface = None;
    let word = line.first()?;
    let Some((address, interface)) = word.split_once('%') else {
        draft.neighbor = Some(plain_address(word)?);
        return Ok(());
    };
    // The interface need not exist yet: the BFD process waits for it.
    let parsed = address.parse().ok().zip(IfName::new(interface));
    let (address, interface) =
        parsed.ok_or_else(|| expected(word, "an IP address, `%` and an interface name"))?;
    draft.neighbor = Some(address);
    draft.interface = Some(interface);
    Ok(())
}

fn ttl(draft: &mut BfdDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.ttl = NonZeroU8::new(line.number(1, 255)?);
    Ok(())
}

/// Parses the first argument as milliseconds with up to three decimal places.
fn milliseconds(line: &mut Line<'_, '_>, low: i64) -> Result<Duration, Rejected> {
    const HIGH: i64 = 4_294_967;
    const MICROS: i64 = 1_000_000;
    let word = line.first()?;
    let fits = |micros: i64| (low * MICROS..=HIGH * MICROS).contains(&micros);
    let read = decimal(word, 3).filter(|read| fits(read.micros));
    let read = read.ok_or_else(|| expected(word, format!("{low} to {HIGH} milliseconds")))?;
    if read.rounded {
        line.adjusted_with_warning(word.position, "has more than 3 decimal places; the value is rounded");
    }
    Ok(Duration::from_nanos(read.micros.unsigned_abs()))
}

fn weight(draft: &mut BfdDraft, line: &mut Line<'_, '_>) -> LineResult {
    let value: i16 = number(line.first()?, -253, 253)?;
    draft.weight = Weight::new(value).unwrap_or_default();
    draft.reverse |= line.reverse()?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::tests::reading;

    /// Parses one `bfd_instance` block per neighbour. Returns the interface of each accepted session, and the
    /// reported problems.
    fn interfaces(neighbors: &[&str]) -> (Vec<Option<String>>, String) {
        let block = |(index, neighbor)| format!("bfd_instance s{index} {{\nneighbor_ip {neighbor}\n}}\n");
        let text: String = neighbors.iter().enumerate().map(block).collect();
        let (reading, problems) = reading(&[("keepalived.conf", &text)]);
        let model = reading.model.unwrap();
        let interface = |name| model.bfd_interfaces.get(name).map(ToString::to_string);
        (model.bfd_instances.iter().map(|session| interface(&session.name)).collect(), problems)
    }

    #[test]
    fn a_neighbor_may_be_watched_once_on_each_interface() {
        let (found, problems) = interfaces(&["fe80::1%eth0", "fe80::1%vrf-blue", "fe80::1", "fe80::1%eth0"]);
        assert_eq!(found, [Some("eth0".to_owned()), Some("vrf-blue".to_owned()), None]);
        assert!(problems.contains("`s3` duplicates the session of `s0`"), "{problems}");
    }

    #[test]
    fn an_invalid_interface_suffix_drops_the_session() {
        for neighbor in ["fe80::1%", "%eth0", "fe80::1%eth0/64", "192.0.2.1%a-name-that-is-too-long"] {
            let (found, problems) = interfaces(&["192.0.2.9", neighbor]);
            assert_eq!(found, [None], "{neighbor}");
            assert!(problems.contains("`%` and an interface name"), "{problems}");
        }
    }
}
