//! Comparisons and interoperability with other programs: keepalived, FRR and real servers.

mod beside_keepalived;
pub(crate) mod conformance;
pub(crate) mod differential;
mod frr;
mod newer_syntax;
mod parity;
mod scripts;
mod servers;
