//! Keeps the interface and VRF of each session up to date, and logs when they cannot be determined.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::bfd::{Scope, Sessions, State, needs_interface};
use vrrpd_sys::kernel::{ScopeError, ScopeResolver};

/// Interval at which the interface and VRF of sessions that are not up are looked up again: their interface
/// or address may appear or be recreated later.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

/// The configured interface of each BFD session, and the errors of sessions whose interface or VRF is
/// unknown. Both are keyed by session name.
#[derive(Default)]
pub(super) struct Scopes {
    configured: BTreeMap<String, IfName>,
    /// Why a BFD session's interface or VRF could not be determined, and since when, by session name.
    errors: HashMap<String, (Instant, ScopeError)>,
    refreshed: Option<Instant>,
}

impl Scopes {
    /// Determines the interface and VRF of all BFD sessions of a new configuration. `names` holds the
    /// configured interface of each session.
    pub(super) fn reload(&mut self, now: Instant, names: BTreeMap<String, IfName>, sessions: &mut Sessions) {
        self.configured = names;
        self.errors.clear();
        self.resolve(now, 0..sessions.all().len(), sessions);
    }

    /// Looks up the interface and VRF of the sessions that are not up, if that is due. Returns whether any
    /// was looked up.
    pub(super) fn refresh(&mut self, now: Instant, sessions: &mut Sessions) -> bool {
        if self.refreshed.is_some_and(|last| now < last + REFRESH_INTERVAL) {
            return false;
        }
        self.refreshed = Some(now);
        let all = sessions.all();
        let down: Vec<usize> = (0..all.len()).filter(|index| all[*index].state() != State::Up).collect();
        if down.is_empty() {
            return false;
        }
        self.resolve(now, down, sessions);
        true
    }

    /// Returns why the interface or VRF of the named BFD session is unknown, and since when.
    pub(super) fn error(&self, session: &str) -> Option<&(Instant, ScopeError)> {
        self.errors.get(session)
    }

    fn resolve(&mut self, now: Instant, indexes: impl IntoIterator<Item = usize>, sessions: &mut Sessions) {
        self.refreshed = Some(now);
        let vrfs_may_exist = ScopeResolver::vrfs_may_exist();
        // Reading the host's addresses can delay the packets of other sessions, so it is done only if needed.
        let mut resolver = None;
        for index in indexes {
            let session = sessions.all()[index].config();
            let configured = self.configured.get(&session.name);
            if configured.is_none() && !needs_interface(session) && !vrfs_may_exist {
                sessions.set_scope(index, Some(Scope::default()));
                continue;
            }
            let resolver =
                resolver.get_or_insert_with(ScopeResolver::new).as_mut().map_err(|error| error.clone());
            let scope = match resolver.and_then(|resolver| resolver.resolve(session, configured)) {
                Ok(scope) => {
                    self.errors.remove(&session.name);
                    Some(scope)
                }
                // A failed lookup does not invalidate the interface and VRF of a working session.
                Err(ScopeError::Query(_))
                    if sessions.all()[index].state() == State::Up && sessions.scope(index).is_some() =>
                {
                    continue;
                }
                Err(error) => {
                    if self.error(&session.name).is_none_or(|(_, logged)| *logged != error) {
                        warn!("({}) {error}", session.name);
                        self.errors.insert(session.name.clone(), (now, error));
                    }
                    // Without a configured interface the kernel chooses one, as it does for keepalived.
                    configured.is_none().then(Scope::default)
                }
            };
            sessions.set_scope(index, scope);
        }
    }
}
