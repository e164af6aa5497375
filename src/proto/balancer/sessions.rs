//! `BFD_CHECK`: a real server is up while its session is, without looks, retries or pauses.

use tracing::{debug, info};
use vrrpd_model::units::Instant;

use super::Action;
use super::balancer::Balancer;
use super::check_plan::Subject;
use crate::bfd::News;

impl Balancer {
    /// A session is told again and again; only a change has consequences, and those at once.
    pub(super) fn session_told(&mut self, now: Instant, news: News, out: &mut Vec<Action>) {
        let News { name, up, sent } = news;
        let (state, took) = (if up { "Up" } else { "Down" }, now.since(sent).as_micros());
        debug!("Received BFD event: instance {name} is in state {state} (delivered in {took} usec)");
        self.session(now, &name, up, out);
        self.facts.sessions.insert(name, up);
    }

    /// Checks that are new stand as their sessions do; now everybody hears of it.
    pub(super) fn follow_sessions(&mut self, now: Instant, out: &mut Vec<Action>) {
        let checks = self.pools.iter().flat_map(|pool| &pool.reals).flat_map(|real| &real.checks);
        if checks.into_iter().any(|check| matches!(check.plan.subject, Subject::Session(_))) {
            info!("Activating BFD healthchecker");
            let known: Vec<(String, bool)> =
                self.facts.sessions.iter().map(|(name, up)| (name.clone(), *up)).collect();
            known.iter().for_each(|(name, up)| self.session(now, name, *up, out));
        }
    }

    fn session(&mut self, now: Instant, name: &str, up: bool, out: &mut Vec<Action>) {
        let mut heard = Vec::new();
        for (place, pool) in self.pools.iter_mut().enumerate() {
            for (real_place, real) in pool.reals.iter_mut().enumerate() {
                for check in &mut real.checks {
                    let news = check.hear_session(name, up);
                    heard.extend(news.map(|news| ([place, real_place], check.id, news)));
                }
            }
        }
        heard.into_iter().for_each(|(place, id, news)| self.judge(now, place, id, &news, out));
    }
}
