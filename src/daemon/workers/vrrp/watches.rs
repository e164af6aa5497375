//! Watches tracked files and processes and polls `linkbeat` interfaces, and turns their changes into engine
//! events.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Event;
use vrrpd_sys::kernel::{self, FileUpdate, FileWatch, LinkChange, Linkbeats, ProcessCount, ProcessWatch};

/// How often `linkbeat` interfaces are polled.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The file watches, process watches and polled links of one configuration.
pub(super) struct Watches {
    files: FileWatch,
    processes: ProcessWatch,
    linkbeats: Linkbeats,
    /// When the `linkbeat` interfaces are polled next.
    next_poll: Instant,
    /// Link state changes that the last `linkbeat` poll found and that have not been passed to the engine yet.
    polled: VecDeque<LinkChange>,
}

impl Watches {
    /// Starts watching what `model` tracks. Also returns the initial values, which the engine needs before it
    /// starts.
    pub(super) fn start(model: &Model) -> (Self, Vec<Event<'static>>) {
        let (files, values) = FileWatch::start(&model.track_files);
        let (processes, counts) = ProcessWatch::start(&model.track_processes, model.global.netlink.processes);
        let events = values.into_iter().map(of_file).chain(counts.into_iter().map(of_processes));
        let (linkbeats, next_poll) = (Linkbeats::new(&model.linkbeats), kernel::now() + POLL_INTERVAL);
        (Self { files, processes, linkbeats, next_poll, polled: VecDeque::new() }, events.collect())
    }

    /// Replaces the watches on tracked files, processes and links after a reload. The caller has already read the
    /// tracked files. Returns events with the initial values of the new watches.
    pub(super) fn restart(
        &mut self,
        model: &Model,
        files: (FileWatch, Vec<FileUpdate>),
    ) -> Vec<Event<'static>> {
        let values = self.files.replace(files);
        let (processes, counts) = ProcessWatch::start(&model.track_processes, model.global.netlink.processes);
        self.processes = processes;
        let events = values.into_iter().map(of_file).chain(counts.into_iter().map(of_processes));
        events.chain(self.linkbeats.set(&model.linkbeats).into_iter().map(of_link)).collect()
    }

    /// Converts a link or address event for the engine, applying the polled state of `linkbeat` interfaces.
    pub(super) fn link_event(&mut self, change: LinkChange) -> Event<'static> {
        of_link(self.linkbeats.apply(change))
    }

    /// Waits for the next change of a tracked file, process or polled link. Cancel-safe.
    pub(super) async fn next(&mut self) -> Event<'static> {
        loop {
            if let Some(change) = self.polled.pop_front() {
                return of_link(change);
            }
            tokio::select! {
                change = self.files.next() => return of_file(change),
                change = self.processes.next() => return of_processes(change),
                () = kernel::sleep_until(self.next_poll), if !self.linkbeats.is_empty() => {
                    self.next_poll = kernel::now() + POLL_INTERVAL;
                    self.polled.extend(self.linkbeats.poll());
                }
            }
        }
    }
}

fn of_file(FileUpdate { path, value }: FileUpdate) -> Event<'static> {
    Event::File { path, value }
}

fn of_processes(ProcessCount { block: of, count }: ProcessCount) -> Event<'static> {
    Event::Processes { of, count }
}

fn of_link(change: LinkChange) -> Event<'static> {
    match change {
        LinkChange::Link(link) => Event::Link(link),
        LinkChange::LinkGone(index) => Event::LinkGone(index),
        LinkChange::Address(address) => Event::Address(address),
        LinkChange::AddressGone(address) => Event::AddressGone(address),
        LinkChange::AddressSwept(address) => Event::SecondaryGone(address),
    }
}
