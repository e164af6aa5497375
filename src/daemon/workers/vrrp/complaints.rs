//! What fails again and again while its cause lasts: told at once, then once in a while, for as long as it goes on.

use std::fmt::Display;
use std::io;
use std::time::Duration;

use tracing::error;
use vrrpd_model::units::{IfName, Instant, LogLimit};
use vrrpd_proto::engine::{InstanceId, Listen};
use vrrpd_proto::vrrp::InterfaceAddress;
use vrrpd_sys::kernel::AddressError;

/// Between two lines about failed adverts of an instance.
const ADVERTS: Duration = Duration::from_secs(10);
/// Between two lines about an interface that cannot be made.
const INTERFACES: Duration = Duration::from_secs(60);

/// Between two lines about a place where nothing can be received; it is tried each second.
const LISTENING: Duration = Duration::from_secs(60);

/// Which of them are to be written.
#[derive(Debug)]
pub(in crate::daemon) struct Complaints {
    adverts: LogLimit<InstanceId>,
    interfaces: LogLimit<IfName>,
    listening: LogLimit<Listen>,
}

impl Default for Complaints {
    fn default() -> Self {
        Self {
            adverts: LogLimit::new(ADVERTS),
            interfaces: LogLimit::new(INTERFACES),
            listening: LogLimit::new(LISTENING),
        }
    }
}

impl Complaints {
    /// An advert could not be sent.
    pub(in crate::daemon) fn of_advert(
        &mut self,
        now: Instant,
        id: InstanceId,
        error: impl Display,
    ) -> Option<String> {
        let left_out = self.adverts.admit(now, &id)?;
        Some(format!("send advert error: {error}{left_out}"))
    }

    /// An interface of ours could not be made.
    pub(in crate::daemon) fn of_interface(
        &mut self,
        now: Instant,
        (name, parent): (&IfName, &IfName),
        error: impl Display,
    ) -> Option<String> {
        let left_out = self.interfaces.admit(now, name)?;
        Some(format!("interface {name} over {parent}: {error}{left_out}"))
    }

    /// Nothing can be received there.
    pub(in crate::daemon) fn of_listening(
        &mut self,
        now: Instant,
        listen: &Listen,
        error: &io::Error,
    ) -> Option<String> {
        let left_out = self.listening.admit(now, listen)?;
        let hint = match error.raw_os_error() {
            Some(libc::EMFILE) => "; see `LimitNOFILE=` of the service, or `ulimit -Hn`",
            _ => "",
        };
        Some(format!("cannot receive, trying again each second: {error}{hint}{left_out}"))
    }
}

/// These could not be added or removed, by their places in the list.
pub(super) fn complain(addresses: &[InterfaceAddress], failed: &[(usize, AddressError)]) {
    for (place, error) in failed {
        if let Some(placed) = addresses.get(*place) {
            let InterfaceAddress { interface, address } = placed;
            error!("address {} on interface {}: {error}", address.prefix, interface.get());
        }
    }
}

/// The same for routes and rules, which say themselves what they are.
pub(super) fn complain_of<T: Display, E: Display>(things: &[T], failed: &[(usize, E)]) {
    for (place, error) in failed {
        things.get(*place).into_iter().for_each(|thing| error!("{thing}: {error}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hour_of_failing_adverts_is_told_all_the_time() {
        let mut complaints = Complaints::default();
        let began = Instant::ZERO + Duration::from_secs(1_000);
        let fails =
            |second| complaints.of_advert(began + Duration::from_secs(second), InstanceId(1), "no route");
        let lines: Vec<String> = (0..3_600).filter_map(fails).collect();
        assert_eq!(lines.len(), 360);
        assert_eq!(lines[0], "send advert error: no route");
        assert_eq!(lines[359], "send advert error: no route (9 more of these since the last line)");
    }
}
