//! Tracked files and processes, and links that are asked for their state, as events.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Event;
use vrrpd_sys::kernel::{self, Fact, FileFact, FileWatch, Linkbeats, ProcessFact, ProcessWatch};

/// How often links are asked.
const BEAT: Duration = Duration::from_secs(1);

/// What is watched for one configuration.
pub(in crate::daemon) struct Watches {
    files: FileWatch,
    processes: ProcessWatch,
    linkbeats: Linkbeats,
    /// When links are asked next.
    next_beat: Instant,
    /// Answers of links that wait to be told.
    answers: VecDeque<Fact>,
}

impl Watches {
    /// Begins to watch what `model` tracks; answers how everything stands, to be told before the configuration is run.
    pub(in crate::daemon) fn start(model: &Model) -> (Self, Vec<Event<'static>>) {
        Self::with_files(model, FileWatch::start(&model.track_files))
    }

    fn with_files(
        model: &Model,
        (files, numbers): (FileWatch, Vec<FileFact>),
    ) -> (Self, Vec<Event<'static>>) {
        let (processes, counts) = ProcessWatch::start(&model.track_processes, model.global.netlink.processes);
        let events = numbers.into_iter().map(of_file).chain(counts.into_iter().map(of_processes));
        let linkbeats = Linkbeats::new(&model.linkbeats);
        let (next_beat, answers) = (kernel::now() + BEAT, VecDeque::new());
        (Self { files, processes, linkbeats, next_beat, answers }, events.collect())
    }

    /// The same for another configuration, whose files have been read.
    pub(in crate::daemon) fn restart(
        &mut self,
        model: &Model,
        files: (FileWatch, Vec<FileFact>),
    ) -> Vec<Event<'static>> {
        // What is watched already has been told, and is newer than what was read while the reload waited.
        let (watch, mut numbers) = files;
        numbers.retain(|fact| !self.files.follows(&fact.path));
        let (begun, mut events) = Self::with_files(model, (watch, numbers));
        (self.files, self.processes) = (begun.files, begun.processes);
        events.extend(self.linkbeats.set(&model.linkbeats).into_iter().map(of_link));
        events
    }

    /// What is to be told of a fact of the kernel.
    pub(in crate::daemon) fn seen(&mut self, fact: Fact) -> Event<'static> {
        of_link(self.linkbeats.seen(fact))
    }

    /// Waits for what changes next. Cancel-safe.
    pub(in crate::daemon) async fn next(&mut self) -> Event<'static> {
        loop {
            if let Some(fact) = self.answers.pop_front() {
                return of_link(fact);
            }
            tokio::select! {
                fact = self.files.next() => return of_file(fact),
                fact = self.processes.next() => return of_processes(fact),
                () = kernel::rest_until(self.next_beat), if !self.linkbeats.is_empty() => {
                    self.next_beat = kernel::now() + BEAT;
                    self.answers.extend(self.linkbeats.poll());
                }
            }
        }
    }
}

fn of_file(FileFact { path, value }: FileFact) -> Event<'static> {
    Event::File { path, value }
}

fn of_processes(ProcessFact { of, count }: ProcessFact) -> Event<'static> {
    Event::Processes { of, count }
}

fn of_link(fact: Fact) -> Event<'static> {
    match fact {
        Fact::Link(link) => Event::Link(link),
        Fact::LinkGone(index) => Event::LinkGone(index),
        Fact::Address(address) => Event::Address(address),
        Fact::AddressGone(address) => Event::AddressGone(address),
        Fact::AddressSwept(address) => Event::AddressSwept(address),
    }
}
