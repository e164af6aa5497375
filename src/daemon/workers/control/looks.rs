//! Looks at the instances: at all, or at those that somebody asks for by name.
//!
//! The worker tells of a few at a time, since adverts are due. It is asked for all of them together: on a busy host each way
//! there and back takes a millisecond or more, and there are some sixty for four thousand instances.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;
use vrrpd_control::{Service, Slice, Sought};

use crate::daemon::ipc::control::Question;

/// After that the answer to a question went down with a worker.
const LOST: Duration = Duration::from_secs(1);

/// Those that are under way.
#[derive(Debug, Default)]
pub(super) struct InstanceLooks {
    all: Option<Look>,
    sought: Vec<Sought>,
}

/// One at all instances.
#[derive(Debug)]
struct Look {
    began: Instant,
    /// When the last answer came: thousands of instances take a while.
    heard: Instant,
    /// The places from which on they are yet to be told of.
    awaited: BTreeSet<usize>,
}

impl InstanceLooks {
    /// Begins to look at all of them, as many as the configuration has, unless that is under way; answers what to ask.
    pub(super) fn begin(&mut self, count: usize) -> Vec<Question> {
        if self.all.as_ref().is_some_and(|look| look.heard.elapsed() <= LOST) {
            return Vec::new();
        }
        let awaited = (0..=count).step_by(Slice::MOST).collect::<BTreeSet<_>>();
        let questions = awaited.iter().copied().map(Question::Instances).collect();
        self.all = Some(Look { began: Instant::now(), heard: Instant::now(), awaited });
        questions
    }

    /// Looks at these; answers what to ask.
    pub(super) fn seek(&mut self, sought: Vec<Sought>) -> Vec<Question> {
        let places = sought.iter().map(|one| start(one.place)).collect::<BTreeSet<_>>();
        self.sought.retain(|one| !one.is_given_up());
        self.sought.extend(sought);
        places.into_iter().map(Question::Instances).collect()
    }

    /// Takes an answer down; answers what to ask next.
    pub(super) fn note(&mut self, mut slice: Slice, service: &Service) -> Option<Question> {
        service.update(|board| board.use_described_names(&mut slice));
        for one in self.sought.extract_if(.., |one| start(one.place) == slice.first) {
            one.answer(&slice);
        }
        let Slice { first, instances, overall, .. } = slice;
        let is_last = overall.is_some();
        service.update(|board| {
            board.note(instances);
            overall.into_iter().for_each(|overall| board.note_overall(overall));
        });
        let look = self.all.as_mut()?;
        look.heard = Instant::now();
        if !look.awaited.remove(&first) || !look.awaited.is_empty() {
            return None;
        }
        if is_last {
            service.looked(look.began);
            self.all = None;
            return None;
        }
        // The worker has more of them: a reload is under way.
        let next = first + Slice::MOST;
        look.awaited.insert(next);
        Some(Question::Instances(next))
    }
}

/// The place from which on the worker is asked for this one.
fn start(place: usize) -> usize {
    place / Slice::MOST * Slice::MOST
}

#[cfg(test)]
mod tests {
    use vrrpd_control::Overall;

    use super::*;

    fn places(questions: impl IntoIterator<Item = Question>) -> Vec<usize> {
        let place = |question| if let Question::Instances(place) = question { Some(place) } else { None };
        questions.into_iter().filter_map(place).collect()
    }

    #[test]
    fn all_are_asked_for_at_once_and_those_that_a_reload_brings_after_them() {
        let (mut looks, service) = (InstanceLooks::default(), Service::default());
        let note = |looks: &mut InstanceLooks, first, is_last: bool| {
            let slice = Slice {
                first,
                instances: Vec::new(),
                identities: Vec::new(),
                overall: is_last.then(Overall::default),
            };
            places(looks.note(slice, &service))
        };
        assert_eq!(places(looks.begin(128)), [0, 64, 128]);
        assert_eq!(places(looks.begin(128)), [0_usize; 0], "one look is enough");
        assert_eq!(note(&mut looks, 0, false), [0_usize; 0]);
        assert_eq!(note(&mut looks, 64, false), [0_usize; 0]);
        assert_eq!(note(&mut looks, 128, false), [192]);
        assert_eq!(places(looks.begin(128)), [0_usize; 0], "it goes on");
        assert_eq!(note(&mut looks, 192, true), [0_usize; 0]);
        assert_eq!(places(looks.begin(0)), [0]);
    }
}
