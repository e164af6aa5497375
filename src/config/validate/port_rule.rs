//! Reports the ports of real servers that direct routing and tunneling cannot apply.

use crate::context::Context;
use crate::enforcement::Enforcement;
use crate::text::Position;

/// The ports on which the real servers of one virtual server receive packets without NAT.
pub(super) struct PortRule {
    /// The ports of the virtual server. 0 stands for all ports.
    service_ports: Vec<u16>,
    has_marks: bool,
    has_warned: bool,
}

impl PortRule {
    pub(super) fn new(service_ports: Vec<u16>, has_marks: bool) -> Self {
        Self { service_ports, has_marks, has_warned: false }
    }

    /// Whether a real server with this `port` receives packets on another one.
    pub(super) fn is_replaced(&self, port: u16) -> bool {
        port != 0 && (self.has_marks || self.service_ports.iter().any(|service| *service != port))
    }

    /// Reports a `port` that [`Self::is_replaced`].
    pub(super) fn report(
        &mut self,
        port: u16,
        position: Position,
        keyword: &'static str,
        context: &mut Context<'_>,
    ) {
        let may_receive =
            self.has_marks || self.service_ports.contains(&0) || self.service_ports.contains(&port);
        if !may_receive {
            let what = "port differs from the virtual server's, which only NAT supports; the virtual server's \
                        port is used";
            context.adjusted_with(Enforcement::FailsCheck, position, keyword, what);
        } else if !self.has_warned {
            // The same holds for all servers of the block.
            self.has_warned = true;
            let what =
                "port does not affect forwarding, because without NAT each packet keeps its destination port";
            context.adjusted_with_warning(position, keyword, what);
        }
    }
}
