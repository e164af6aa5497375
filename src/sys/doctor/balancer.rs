//! Observes IPVS: the counters of the real servers, the routes to them, and a sysctl.

use std::collections::HashMap;
use std::io;
use std::path::Path;

use vrrpd_doctor::{BalancerObservation, BalancerPlan, Check, Counters, RealServerCounters, RouteQuery};
use vrrpd_proto::balancer::{ServiceDestination, Traffic, TrafficCounters};

use super::skips::Skips;
use super::{ipvs_connections, routes};
use crate::kernel::{Ipvs, IpvsError, sysctl};

/// Why the counters of IPVS could not be read.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("cannot open IPVS, which requires CAP_NET_ADMIN (run as root)")]
    Open(#[from] IpvsError),
    #[error("cannot read the IPVS table: {0}")]
    Read(#[from] io::Error),
}

/// An observation of IPVS that has begun.
pub(super) struct Balancer<'a> {
    plan: &'a BalancerPlan,
    /// `None` if the plan needs no counters, or if IPVS is not loaded.
    sampler: Result<Option<Sampler>, Error>,
}

impl<'a> Balancer<'a> {
    pub(super) fn start(plan: &'a BalancerPlan) -> Self {
        // Opening IPVS would load its module.
        let is_loaded = Path::new("/proc/thread-self/net/ip_vs").exists();
        let sampler = if plan.reads_counters && is_loaded { Sampler::start().map(Some) } else { Ok(None) };
        Self { plan, sampler }
    }

    pub(super) fn finish(self, skips: &mut Skips) -> BalancerObservation {
        let mut observed = BalancerObservation {
            expire_nodest_conn: sysctl::read("net/ipv4/vs/expire_nodest_conn").ok().map(|value| value != "0"),
            ..BalancerObservation::default()
        };

        let counters = match self.sampler {
            Ok(Some(sampler)) => sampler.finish(),
            Ok(None) => Ok(HashMap::new()),
            Err(error) => Err(error),
        };
        match counters {
            Ok(counters) => observed.counters = counters,
            Err(error) => skips.add(Check::Counters, None, error.to_string()),
        }
        if self.plan.reads_connections {
            observed.connections = ipvs_connections::read();
        }

        let queries = self.plan.direct_servers.iter().map(|&destination| RouteQuery {
            destination,
            source: None,
            vrf: None,
        });
        for (query, route) in routes::select_all(queries, skips) {
            if let Some(gateway) = route.gateway {
                observed.gateways.insert(query.destination, gateway);
            }
        }
        observed
    }
}

/// The counters of IPVS at the start of a run, and the handle with which to read them again.
struct Sampler {
    ipvs: Ipvs,
    at_start: TrafficCounters,
}

impl Sampler {
    fn start() -> Result<Self, Error> {
        let mut ipvs = Ipvs::open()?;
        let at_start = ipvs.traffic()?;
        Ok(Self { ipvs, at_start })
    }

    fn finish(mut self) -> Result<HashMap<ServiceDestination, RealServerCounters>, Error> {
        let at_end = self.ipvs.traffic()?;
        let mut counters = HashMap::new();
        for entry in self.ipvs.table()? {
            for (destination, settings) in entry.destinations {
                // A real server with weight 0 is drained, or its health check has already found it to be down.
                if settings.weight == 0 {
                    continue;
                }
                let key = (entry.id, Some(destination));
                counters.insert(
                    ServiceDestination { service: entry.id, destination },
                    RealServerCounters {
                        at_start: counters_of(self.at_start.get(&key)),
                        at_end: counters_of(at_end.get(&key)),
                    },
                );
            }
        }
        Ok(counters)
    }
}

fn counters_of(traffic: Option<&Traffic>) -> Counters {
    let [connections, _, replies, ..] = traffic.copied().unwrap_or_default().counts;
    Counters { connections, replies }
}
