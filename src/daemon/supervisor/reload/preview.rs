//! Previews of a reload, for `vrrpd reload --dry-run` and before an upgrade. They run one at a time, log nothing, and
//! never delay a reload.

use std::collections::VecDeque;
use std::future::pending;

use vrrpd_control::Outcome;
use vrrpd_plan::Plan;

use super::reader::{ReadError, Reading};
use super::review::{self, Review, Running};
use crate::daemon::supervisor::reload_policy::ReloadPolicy;
use crate::daemon::workers::config_reader::{LoadedConfig, ReadRequest, ReadResult, UnusableConfig};

/// The command or upgrade that has requested a preview.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recipient {
    Command { id: u32, policy: ReloadPolicy },
    Upgrade,
}

impl Recipient {
    fn validate(self, read: ReadResult, running: &Running<'_>) -> Result<LoadedConfig, UnusableConfig> {
        match self {
            Self::Command { policy, .. } => review::validate(read, running, policy),
            Self::Upgrade => review::validate_for_upgrade(read, running),
        }
    }

    fn plan_policy(self) -> ReloadPolicy {
        match self {
            Self::Command { policy, .. } => policy,
            Self::Upgrade => ReloadPolicy::RejectErrors,
        }
    }
}

/// The requested previews. The first may be in progress.
#[derive(Default)]
pub(crate) struct Previews {
    queue: VecDeque<Recipient>,
    stage: Stage,
    /// The warnings and errors that the preview in progress has found.
    messages: String,
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    Reading(Reading),
    Read(Box<Result<ReadResult, ReadError>>),
    Reviewing(Box<Review>),
}

impl Previews {
    pub(crate) fn request(&mut self, recipient: Recipient) {
        self.queue.push_back(recipient);
    }

    /// Starts the next preview, if one is waiting and none is in progress.
    pub(crate) fn start_next(&mut self, request: impl FnOnce() -> ReadRequest) {
        if matches!(self.stage, Stage::Idle) && !self.queue.is_empty() {
            self.messages.clear();
            self.stage = Stage::Reading(Reading::start(request()));
        }
    }

    /// Puts the preview in progress back into the queue, because it refers to a configuration that is being replaced.
    pub(crate) fn interrupt(&mut self) {
        self.stage = Stage::Idle;
    }

    /// Waits until [`Self::advance`] must be called. Cancel-safe.
    pub(crate) async fn ready(&mut self) {
        match &mut self.stage {
            Stage::Idle => pending().await,
            Stage::Reading(reading) => self.stage = Stage::Read(reading.result().await),
            Stage::Read(_) => {}
            Stage::Reviewing(review) => review.observed().await,
        }
    }

    /// Takes the next step, and returns the plan if the preview is complete.
    pub(crate) fn advance(&mut self, mut running: Running<'_>) -> Option<(Recipient, Plan)> {
        let recipient = *self.queue.front()?;
        let plan = match std::mem::take(&mut self.stage) {
            Stage::Idle | Stage::Reading(_) => return None,
            Stage::Read(result) => {
                let result = result.inspect(|read| self.messages = read.reply_text());
                match result.and_then(|read| Ok(recipient.validate(read, &running)?)) {
                    Ok(config) => {
                        self.stage = Stage::Reviewing(Box::new(Review::observing(&mut running, &config)));
                        return None;
                    }
                    Err(error) => error.to_plan(),
                }
            }
            Stage::Reviewing(review) => review.into_plan(&running, recipient.plan_policy()),
        };
        Some((self.queue.pop_front()?, plan))
    }

    /// Formats the plan that [`Self::advance`] has just returned as the reply to a command.
    pub(crate) fn outcome(&mut self, plan: Plan) -> Outcome {
        let verdict = match &plan.rejection {
            Some(rejection) => format!("The reload would be rejected: {}", rejection.message),
            None if plan.changes.is_empty() => {
                "No changes: the running configuration has the same settings".to_owned()
            }
            None => plan.with_consequence("Nothing was changed. The reload would be applied"),
        };
        let message = std::mem::take(&mut self.messages) + &plan.full_text() + &verdict;
        Outcome::Planned { done: plan.rejection.is_none(), message, plan: Box::new(plan) }
    }
}
