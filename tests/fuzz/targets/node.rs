//! A node without I/O, with the configuration in `node.conf`. The targets pass it what they have parsed.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::rc::Rc;
use std::sync::LazyLock;
use std::time::Duration;

use chrono::Utc;
use vrrpd_control::text::{self, Style};
use vrrpd_control::{ControlService, Description, serve_connection};
use vrrpd_model::config::Model;
use vrrpd_model::units::{IfIndex, IfName, Instant, MacAddr};
use vrrpd_proto::balancer::{self, Balancer, RealServerOverride, StatusCursor, StatusPage};
use vrrpd_proto::engine::{Action, Engine, EtcdQuery, Event, Listen, Resume};
use vrrpd_proto::takeover::fence::FenceCommand;
use vrrpd_proto::takeover::services::{ServiceCommand, Task, ocf};
use vrrpd_proto::track::{Link, LinkAddress, Outcome};

use super::support::{assert_printable, exchange};

pub(super) const ETH0: IfIndex = IfIndex::new(2).unwrap();
pub(super) const OWN: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
pub(super) const PEER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));
/// When the node starts, on the monotonic clock.
pub(super) const START: Instant = Instant::from_nanos(100_000_000_000);
/// The Unix time at zero on the monotonic clock.
pub(super) const BOOT: Duration = Duration::from_secs(1_800_000_000);

pub(super) static MODEL: LazyLock<Model> = LazyLock::new(|| {
    vrrpd_config::invariants::model_or_problems(include_bytes!("node.conf")).for_start().unwrap()
});

thread_local! {
    /// The control process of a node that has become MASTER, for the targets that do not change its state.
    pub(super) static SERVICE: Rc<ControlService> = {
        let mut node = Node::start(&MODEL);
        node.advance(Duration::from_secs(4));
        Rc::new(node.service())
    };
}

/// An engine whose sockets open and whose agents succeed at once.
pub(super) struct Node {
    pub(super) engine: Engine,
    pub(super) now: Instant,
    pub(super) sockets: Vec<Listen>,
    /// The etcd queries that have not been answered.
    pub(super) queries: VecDeque<EtcdQuery>,
    is_service_running: bool,
}

impl Node {
    pub(super) fn start(model: &Model) -> Self {
        Self::resume(model, &Resume::default())
    }

    /// Starts a node with what a previous VRRP process has left.
    pub(super) fn resume(model: &Model, resumed: &Resume) -> Self {
        let (engine, queries) = (Engine::new(model.clone(), START), VecDeque::new());
        let mut node = Self { engine, now: START, sockets: Vec::new(), queries, is_service_running: false };
        node.handle(Event::Clock(BOOT));
        let mac = Some(MacAddr([2, 0, 0, 0, 0, 1]));
        node.handle(Event::Link(Link { mac, ..Link::plain(ETH0, IfName::new("eth0").unwrap()) }));
        for (address, prefix_len) in [(OWN, 24), (Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 1).into(), 64)] {
            let address =
                LinkAddress { interface: ETH0, address, prefix_len, secondary: false, tentative: false };
            node.handle(Event::Address(address));
        }
        node.handle(Event::Start(resumed));
        node
    }

    /// Passes an event to the engine, followed by the results of the actions that it causes.
    pub(super) fn handle(&mut self, event: Event<'_>) {
        let (mut events, mut actions) = (VecDeque::from([event]), Vec::new());
        while let Some(event) = events.pop_front() {
            self.engine.handle(self.now, event, &mut actions);
            for action in actions.drain(..) {
                events.extend(self.execute(action));
            }
        }
    }

    fn execute(&mut self, action: Action) -> Option<Event<'static>> {
        let exited = |id, status: u8| Some(Event::AgentFinished(id, Outcome::Exited(status.into()).into()));
        match action {
            Action::Listen(socket) => {
                self.sockets.push(socket);
                Some(Event::Listening(socket))
            }
            Action::Service(ServiceCommand::Call(id, _, Task::Monitor | Task::Probe)) => {
                exited(id, if self.is_service_running { ocf::SUCCESS } else { ocf::NOT_RUNNING })
            }
            Action::Service(ServiceCommand::Call(id, _, task)) => {
                self.is_service_running = task == Task::Start;
                exited(id, ocf::SUCCESS)
            }
            Action::Fence(FenceCommand::Call(id, ..)) => exited(id, 0),
            Action::QueryEtcd(query) => {
                self.queries.push_back(query);
                None
            }
            _ => None,
        }
    }

    /// Lets `span` pass, and runs the timers that expire.
    pub(super) fn advance(&mut self, span: Duration) {
        let end = self.now + span;
        for _ in 0..10_000 {
            let Some(due) = self.engine.deadline().filter(|due| *due <= end) else {
                self.now = end;
                return;
            };
            self.now = self.now.max(due);
            self.handle(Event::Due);
        }
        panic!("the engine's deadline stays at {}, so the daemon would spin", self.now);
    }

    /// Returns the state of a control process that has polled this node, and never needs to poll it again.
    pub(super) fn service(&self) -> ControlService {
        let (service, model) = (ControlService::default(), self.engine.model());
        service.set_description(Description::of(model, "node1"));
        service.update(|cache| {
            cache.set_clock(BOOT);
            cache.set_statuses(self.engine.view().statuses(0, usize::MAX));
            cache.virtual_servers.add_page(server_status(Vec::new()));
            cache.nodes.find_own_addresses(|address| address == OWN);
        });
        let future = tokio::time::Instant::now() + Duration::from_secs(365 * 86_400);
        service.polls().instances.complete(future);
        service.polls().servers.complete(future);
        service.polls().nodes.complete(future);
        service.problems_polled(future, self.engine.problems(self.now, 0).0);
        service
    }
}

/// Returns the status of the virtual servers of a checker process that has started with these overrides.
pub(super) fn server_status(overrides: Vec<RealServerOverride>) -> StatusPage {
    let mut balancer = Balancer::new(&MODEL, &[], START);
    for event in [balancer::Event::Overrides(overrides), balancer::Event::Due] {
        balancer.handle(START, event, &mut Vec::new());
    }
    balancer.status_page(StatusCursor::default(), 64)
}

/// Renders `vrrpd status` and `vrrpd why`, and checks that their output is printable.
pub(super) fn assert_status_is_printable(service: &ControlService) {
    let (now, style) = (Utc::now(), Style::new(false, Some(80)));
    service.update(|cache| {
        let node = cache.node(None).unwrap();
        assert_printable(&text::table(&node, now, style));
        assert_printable(&text::check(&node, &[]).0);
        for name in [None, Some("web"), Some("db"), Some("192.0.2.101:80/tcp")] {
            assert_printable(&text::explanation(&cache.explain(name, cache.node(name).unwrap()), now, style));
        }
    });
}

/// Returns the response to a request on the status socket.
pub(super) async fn request(service: &ControlService, request: &[u8]) -> Vec<u8> {
    exchange(request, async |mut stream| {
        // A query that is dropped makes the server use its cache.
        let drop_queries = async {
            loop {
                service.next_queries().await;
            }
        };
        tokio::select! {
            result = serve_connection(service, &mut stream) => result.unwrap(),
            () = drop_queries => {}
        }
    })
    .await
}
