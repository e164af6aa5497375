//! Keeps the list of connections up to date that the other nodes fetch.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashSet;
use tracing::warn;
use vrrpd_host::random_u64;
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Engine;
use vrrpd_proto::tickle::ConnectionList;
use vrrpd_sys::kernel::{self, drain};

use super::drains::{finish, has_vips_on_several_links};

const MIN_PAUSE: Duration = Duration::from_secs(2);
/// The pause after a list is this multiple of its CPU time. With its transfer, it then takes less than 2% of a CPU.
const PAUSE_PER_CPU_TIME: u32 = 80;

#[derive(Default)]
pub(super) struct ConnectionLister {
    vips: FxHashSet<IpAddr>,
    without_link: Vec<IpAddr>,
    /// `None` without VIPs, and while a thread makes a list that is not outdated.
    due_at: Option<Instant>,
    task: Option<Task<io::Result<Listed>>>,
    has_failed: bool,
}

struct Listed {
    list: ConnectionList,
    cpu_time: Duration,
}

impl ConnectionLister {
    pub(super) fn configure(&mut self, now: Instant, engine: &Engine) {
        self.vips = engine.model().vips_with_listed_connections().into_iter().collect();
        self.due_at = (!self.vips.is_empty()).then_some(now);
        self.task = None;
        self.review_links(now, engine);
    }

    /// Renews the list at once if a link has changed. The other nodes may still reach this one over another network.
    pub(super) fn review_links(&mut self, now: Instant, engine: &Engine) {
        if self.vips.is_empty() {
            return;
        }
        let without_link = self.vips_without_link(engine);
        if without_link != self.without_link {
            self.without_link = without_link;
            self.due_at = Some(now);
        }
    }

    fn vips_without_link(&self, engine: &Engine) -> Vec<IpAddr> {
        let mut found = Vec::new();
        for instance in &engine.model().instances {
            for vip in instance.all_addresses().filter(|vip| self.vips.contains(&vip.prefix.address())) {
                if !engine.view().has_link_for(instance, vip) {
                    found.push(vip.prefix.address());
                }
            }
        }
        found
    }

    /// Returns when to call [`Self::start_if_due`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.due_at.filter(|_| self.task.is_none())
    }

    pub(super) fn start_if_due(&mut self, now: Instant, model: &Model) {
        if self.deadline().is_none_or(|at| now < at) {
            return;
        }
        let (vips, without_link) = (self.vips.clone(), self.without_link.clone());
        let is_gateway = has_vips_on_several_links(model);
        let list = move || {
            let started = kernel::thread_cpu_time();
            let list =
                ConnectionList::new(random_u64(), without_link, &drain::list_clients(&vips, is_gateway)?);
            Ok(Listed { list, cpu_time: kernel::thread_cpu_time().saturating_sub(started) })
        };

        self.due_at = None;
        match blocking::try_spawn(list) {
            Ok(task) => self.task = Some(task),
            Err(error) => self.record_failure(&error),
        }
    }

    /// Waits for the next list. Returns `None` after an error. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<ConnectionList> {
        let listed = finish(&mut self.task).await.inspect_err(|error| self.record_failure(error)).ok()?;
        self.has_failed = false;
        self.due_at.get_or_insert(kernel::now() + MIN_PAUSE.max(listed.cpu_time * PAUSE_PER_CPU_TIME));
        Some(listed.list)
    }

    fn record_failure(&mut self, error: &io::Error) {
        self.due_at = Some(kernel::now() + MIN_PAUSE);
        if !std::mem::replace(&mut self.has_failed, true) {
            warn!(
                "cannot list the TCP connections, so no other node can reset them if this one fails: {error}"
            );
        }
    }
}
