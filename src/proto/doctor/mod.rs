//! The logic of `vrrpd doctor`: what to observe on a host, and what the observations mean.
//!
//! The system layer carries out a [`Plan`] and returns an [`Observation`].

mod adverts;
mod observation;
mod plan;

pub use adverts::{AdvertLog, Flow, FlowKey};
pub use observation::{
    Chain, Check, EndpointTests, Firewall, Hook, LegacyChain, Observation, PeerTest, ProbeRound, ReversePath,
    Skipped, TableFamily, TestResult,
};
pub use plan::{Destination, Endpoint, Plan, VipProbe};
