//! Selects scenarios by the names on the command line.

use super::scenario::{Move, Scenario, Setup, Variant};

/// The name that selects every variant.
const ALL_VARIANTS: &str = "variants";

#[derive(Debug, thiserror::Error)]
#[error("{0} is not a variant, a kind of move or a setup; use any of: {names}", names = known_names())]
pub(super) struct UnknownName(String);

/// The variants, kinds of move and setups to combine. The defaults are IPv4, all kinds and all setups.
pub(super) struct Selection {
    variants: Vec<Variant>,
    kinds: Vec<Move>,
    setups: Vec<Setup>,
}

impl Selection {
    pub(super) fn parse(names: &[&str]) -> Result<Self, UnknownName> {
        let known = known_names();
        if let Some(&unknown) = names.iter().find(|name| !known.split(' ').any(|known| known == **name)) {
            return Err(UnknownName(unknown.to_owned()));
        }

        let default_variants: &[Variant] =
            if names.contains(&ALL_VARIANTS) { &Variant::ALL } else { &[Variant::Ipv4] };
        Ok(Self {
            variants: named(&Variant::ALL, Variant::name, names).unwrap_or(default_variants.to_vec()),
            kinds: named(&Move::ALL, Move::name, names).unwrap_or(Move::ALL.to_vec()),
            setups: named(&Setup::ALL, Setup::name, names).unwrap_or(Setup::ALL.to_vec()),
        })
    }

    /// Returns the scenarios in the order of the report.
    pub(super) fn scenarios(&self) -> Vec<Scenario> {
        let mut scenarios = Vec::new();
        for &variant in &self.variants {
            for &kind in &self.kinds {
                for &setup in &self.setups {
                    scenarios.push(Scenario::new(variant, kind, setup));
                }
            }
        }
        scenarios
    }
}

/// Returns the `choices` that occur in `names`, or `None` if none does.
pub(super) fn named<T: Copy>(
    choices: &[T],
    name_of: fn(T) -> &'static str,
    names: &[&str],
) -> Option<Vec<T>> {
    let selected: Vec<T> =
        choices.iter().copied().filter(|&choice| names.contains(&name_of(choice))).collect();
    (!selected.is_empty()).then_some(selected)
}

fn known_names() -> String {
    let mut names = vec![ALL_VARIANTS];
    names.extend(Variant::ALL.map(Variant::name));
    names.extend(Move::ALL.map(Move::name));
    names.extend(Setup::ALL.map(Setup::name));
    names.join(" ")
}
