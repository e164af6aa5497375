//! Collects the engines' log messages for the trace of a failed run.

use std::cell::RefCell;
use std::fmt::Debug;

use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Registry;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

thread_local! {
    static MESSAGES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

struct Collector;

impl<S: Subscriber> Layer<S> for Collector {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let level = *event.metadata().level();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" && level <= Level::INFO {
                MESSAGES.with_borrow_mut(|messages| messages.push(format!("{level} {value:?}")));
            }
        });
    }
}

/// Runs `work` and makes the messages that it logs available to [`take`].
pub(crate) fn capture<T>(work: impl FnOnce() -> T) -> T {
    take();
    tracing::subscriber::with_default(Registry::default().with(Collector), work)
}

/// Returns the log messages that have been captured since the previous call.
pub(crate) fn take() -> Vec<String> {
    MESSAGES.take()
}
