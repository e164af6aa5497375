//! Everything that acts on the host, under one roof: an action goes in, what came of it comes out as an event.

use std::io;
use std::time::Duration;

use tracing::{error, info, warn};
use vrrpd_model::config::{FirewallTable, Model, NetlinkBuffers, OwnInterface};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::{Action, Engine, Event, InstanceId, Listen, Make};
use vrrpd_proto::notify::fifo_line;
use vrrpd_proto::track::ScriptAction;
use vrrpd_proto::vrrp::{self, Announcement, InterfaceAddress, Notice, NoticeKind, Transmission};
use vrrpd_sys::kernel::{
    self, AddressChange, Addresses, Announcer, ChangedSetting, Claims, Fact, Firewall, OwnInterfaces,
    OwnRemovals, Removal, RoutingTables, VrrpSockets,
};
use vrrpd_sys::notify::{FifoWriters, Hooks};
use vrrpd_sys::script::{Agents, Runner, ScriptPermissions};

use super::backlog::Backlog;
use super::complaints::{Complaints, complain, complain_of};
use super::etcd_clients::Stores;
use super::job::Slice;
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::doing::Doing;

/// How long an address waits for the rules that keep packets from it: as long as a peer would wait for a silent master.
const BLOCK_PATIENCE: Duration = Duration::from_secs(3);

/// Everything that acts on the host.
pub(in crate::daemon) struct Executor {
    pub(in crate::daemon) sockets: VrrpSockets,
    pub(in crate::daemon) addresses: Addresses,
    pub(in crate::daemon) own_interfaces: OwnInterfaces,
    pub(in crate::daemon) routing: RoutingTables,
    pub(in crate::daemon) firewall: Firewall,
    announcer: Announcer,
    /// Others that claim addresses which we serve.
    pub(in crate::daemon) claims: Claims,
    /// Addresses came or went since [`Self::listen_for_claims`].
    addresses_changed: bool,
    pub(in crate::daemon) scripts: Runner,
    pub(in crate::daemon) agents: Agents,
    /// Who asks stores for leases.
    pub(super) stores: Stores,
    pub(in crate::daemon) hooks: Hooks,
    /// What a successor finds when this process is killed.
    pub(in crate::daemon) states: StateWriter,
    pub(in crate::daemon) fifos: FifoWriters,
    /// Those of which the supervisor is to hear.
    notices: Vec<(InstanceId, Notice)>,
    pub(super) complaints: Complaints,
    backlog: Backlog,
    leaves_everything: bool,
}

impl Executor {
    /// Opens what needs opening. Needs the runtime.
    ///
    /// # Errors
    /// The kernel's refusal of a socket, for want of CAP_NET_RAW or CAP_NET_ADMIN among others.
    pub(in crate::daemon) fn new(
        permissions: ScriptPermissions,
        changed: Vec<ChangedSetting>,
        own: OwnRemovals,
        firewall: FirewallTable,
        states: StateWriter,
    ) -> io::Result<Self> {
        let mut addresses = Addresses::new(own).doing("ask the kernel for addresses")?;
        addresses.check_permission().doing("change addresses, which takes CAP_NET_ADMIN")?;
        Ok(Self {
            sockets: VrrpSockets::new().doing("open a socket for adverts, which takes CAP_NET_RAW")?,
            addresses,
            own_interfaces: OwnInterfaces::new(changed).doing("ask the kernel for interfaces")?,
            routing: RoutingTables::new().doing("ask the kernel for routes")?,
            firewall: Firewall::new(firewall),
            announcer: Announcer::new().doing("open a socket for gratuitous ARP")?,
            claims: Claims::default(),
            addresses_changed: false,
            agents: Agents::default(),
            stores: Stores::default(),
            hooks: Hooks::new(permissions.clone()),
            states,
            scripts: Runner::new(permissions),
            fifos: FifoWriters::default(),
            notices: Vec::new(),
            complaints: Complaints::default(),
            backlog: Backlog::default(),
            leaves_everything: false,
        })
    }

    /// Looks after routes and rules as `model` wants it. Needs the runtime.
    pub(in crate::daemon) fn watch_routing(&mut self, model: &Model) {
        let statics = &model.statics;
        let routes = model.instances.iter().flat_map(|instance| &instance.routes).chain(&statics.routes);
        let rules = model.instances.iter().flat_map(|instance| &instance.rules).chain(&statics.rules);
        let any =
            routes.into_iter().any(|route| !route.no_track) || rules.into_iter().any(|rule| !rule.no_track);
        if let Err(error) = self.routing.watch(any) {
            error!("routes and rules that others remove will not be noticed: {error}");
        }
    }

    /// Room for what the kernel tells of all this.
    pub(in crate::daemon) fn set_receive_buffer(&mut self, buffers: &NetlinkBuffers) {
        self.addresses.set_receive_buffer(buffers.requests);
        self.own_interfaces.set_receive_buffer(buffers.requests);
        self.routing.set_receive_buffer(buffers);
    }

    /// What is held stays where it is, and nobody is told that we go (`-V`).
    pub(in crate::daemon) fn leave_everything(&mut self) {
        self.leaves_everything = true;
    }

    /// Lets the first address of a subnet go without the others where `model` asks for it, and no longer where only
    /// `before` did.
    pub(in crate::daemon) fn promote_secondaries(&mut self, before: &Model, model: Option<&Model>) {
        let stays = |name: &IfName| model.is_some_and(|model| model.promoted().any(|other| other == name));
        before
            .promoted()
            .filter(|name| !stays(name))
            .for_each(|name| self.own_interfaces.demote_secondaries(name));
        model
            .into_iter()
            .flat_map(Model::promoted)
            .for_each(|name| self.own_interfaces.promote_secondaries(name));
    }

    /// The kernel has told of this: what it may have dropped with it is looked after.
    pub(in crate::daemon) fn seen(&mut self, fact: &Fact) {
        let change = match fact {
            Fact::LinkGone(gone) => {
                self.addresses.forget_interface(*gone);
                AddressChange::Gone
            }
            Fact::AddressGone(_) | Fact::AddressSwept(_) => AddressChange::Gone,
            Fact::Address(added) => {
                self.addresses.clear_missing(added.interface, added.address);
                AddressChange::Came
            }
            Fact::Link(_) => return,
        };
        self.routing.addresses_changed(kernel::now(), change);
    }

    /// Prepares for the scripts of a new configuration.
    pub(in crate::daemon) fn reload(&mut self, permissions: ScriptPermissions) {
        self.hooks.set_permissions(permissions.clone());
        self.scripts.set_permissions(permissions);
    }

    /// Where changes are told beside the hooks, from now on.
    pub(in crate::daemon) fn tell_through(&mut self, fifos: &[String]) {
        self.fifos.reopen(fifos);
    }

    /// Does what `action` says, or puts it on the list of [`Self::work`]: addresses and what follows them.
    pub(in crate::daemon) fn perform(&mut self, action: Action) -> Option<Event<'static>> {
        match action {
            action if self.leaves_everything && gives_up(&action) => None,
            Action::Listen(listen) => Some(self.listen(listen)),
            Action::Unlisten(listen) => {
                self.sockets.unlisten(&listen);
                None
            }
            Action::NameRemover(interface) => {
                warn!("others remove our addresses again and again: {}", self.addresses.remover(interface));
                None
            }
            // At once: until it is there an instance can do nothing.
            Action::MakeInterface(make) => {
                self.make_interface(&make);
                None
            }
            Action::RemoveInterface(own) => {
                self.backlog.push_removal(own);
                None
            }
            Action::ReceiveBuffer(listen, bytes) => {
                if let Err(error) = self.sockets.set_receive_buffer(&listen, bytes) {
                    warn!(?listen, "cannot set the receive buffer to {bytes} bytes: {error}");
                }
                None
            }
            Action::Vrrp(id, action) => {
                if let Some(transmission) = self.backlog.push(id, action) {
                    send(&mut self.sockets, &mut self.complaints, id, &transmission);
                }
                None
            }
            Action::KeepStatics(places) => {
                self.backlog.keep(places);
                None
            }
            Action::DropStatics(places) => {
                self.backlog.drop_all(places);
                None
            }
            Action::Service(order) => {
                self.agents.perform(order, |service| self.stores.tokens.of_service(service));
                None
            }
            Action::AnnounceReady(announcement) => {
                self.announce_ready(&announcement);
                None
            }
            Action::RefreshClaimFilter => {
                self.addresses_changed = true;
                None
            }
            Action::Fence(order) => {
                self.agents.fence(order);
                None
            }
            Action::AskStore(question) => {
                self.stores.ask(question);
                None
            }
            Action::Expire(id, ends) => {
                self.addresses.expire(Some(id), ends);
                None
            }
            Action::Script(id, script, action) => {
                match action {
                    ScriptAction::Run { first } => self.scripts.run(id, &script, first),
                    ScriptAction::Kill(signal) => self.scripts.kill(id, signal),
                }
                None
            }
        }
    }

    fn listen(&mut self, listen: Listen) -> Event<'static> {
        match self.sockets.listen(&listen) {
            Ok(()) => Event::Listening(listen),
            Err(error) => {
                if let Some(line) = self.complaints.of_listening(kernel::now(), &listen, &error) {
                    error!(?listen, "{line}");
                }
                Event::ListenFailed(listen)
            }
        }
    }

    /// Works off the list for at most `budget`; answers whether there is nothing more to do now.
    pub(in crate::daemon) fn work(&mut self, budget: Duration) -> bool {
        let until = kernel::now() + budget;
        while kernel::now() < until {
            let slice = self.backlog.next();
            if slice.is_none() && !self.addresses.owes_time() {
                break;
            }
            // In turns: neither waits for all of the other.
            slice.into_iter().for_each(|slice| self.carry_out(slice));
            let refused = self.addresses.give_time(kernel::now());
            refused.iter().for_each(|error| error!("the time of an address: {error}"));
        }
        self.begin_firewall();
        self.backlog.is_idle()
    }

    /// Hands over what was ordered of the firewall. Its first table takes the place of one that a predecessor left, so
    /// what follows on the list is to be in it.
    fn begin_firewall(&mut self) {
        if !self.firewall.has_begun() {
            for (id, addresses) in self.backlog.blocks() {
                self.firewall.block(id, addresses);
            }
        }
        self.firewall.begin();
    }

    /// The firewall has done something: whoever waited for it goes on.
    pub(in crate::daemon) fn firewall_stands(&mut self) {
        let Self { firewall, backlog, .. } = self;
        backlog.go_on(|ordered| firewall.has_done(ordered));
    }

    /// Until everything on the list is done, however long that takes.
    ///
    /// # Errors
    /// What is left will never be done.
    pub(in crate::daemon) async fn work_to_the_end(&mut self) -> io::Result<()> {
        loop {
            while !self.work(Duration::from_secs(1)) {}
            if self.backlog.is_empty() {
                return Ok(());
            }
            self.firewall.progress().await?;
            self.firewall_stands();
        }
    }

    /// Listens for other hosts that claim a `defended` address, once the work on addresses is done.
    pub(in crate::daemon) fn listen_for_claims<'a>(
        &mut self,
        defended: impl Iterator<Item = &'a Announcement>,
    ) {
        if !self.backlog.is_empty() || !std::mem::take(&mut self.addresses_changed) {
            return;
        }
        let served = defended.map(|one| (one.interface, one.address)).collect();
        if let Err(error) = self.claims.listen_for(served) {
            warn!("others that claim our addresses will not be noticed: {error}");
        }
    }

    fn carry_out(&mut self, slice: Slice) {
        self.addresses_changed |= matches!(slice, Slice::Add(..) | Slice::Remove(..));
        match slice {
            Slice::Block(id, addresses) => {
                let ordered = self.firewall.block(id, addresses);
                self.backlog.hold_up(id, ordered, kernel::now() + BLOCK_PATIENCE);
            }
            Slice::Unblock(id, addresses) => drop(self.firewall.unblock(id, addresses)),
            Slice::SweepFirewall => self.firewall.sweep(),
            Slice::Add(holder, addresses, range) => {
                let addresses = &addresses[range];
                complain(addresses, &self.addresses.keep(kernel::now(), holder, addresses));
                self.routing.changed_addresses(AddressChange::Came);
            }
            Slice::Remove(holder, addresses, range) => {
                complain(&addresses, &self.addresses.give_up(holder, &addresses, range));
                self.routing.changed_addresses(AddressChange::Gone);
            }
            Slice::AddRouting(holder, routing, range) => {
                let routing = &routing[range];
                complain_of(routing, &self.routing.add(kernel::now(), holder, routing));
            }
            Slice::RemoveRouting(holder, routing, range) => {
                let (routing, to_come) = (&routing[range], self.backlog.routing_to_come(holder));
                complain_of(routing, &self.routing.give_way(holder, routing, to_come));
            }
            Slice::Announce(addresses, range) => self.announce(&addresses[range], kernel::now()),
            Slice::RemoveInterface(own) => self.remove_interface(&own),
            Slice::Notify(id, notice) => self.tell(id, &notice),
        }
    }

    /// Announces each address once, unless the kernel lacks it: another host may own that one by now.
    ///
    /// The check is made here because an announcement can wait in the engine or the backlog while its address is removed.
    fn announce(&mut self, announcements: &[Announcement], now: Instant) {
        let is_present = |one: &&Announcement| !self.addresses.is_missing(one.interface, one.address);
        let present: Vec<_> = announcements.iter().filter(is_present).copied().collect();
        self.announcer.announce(&present, 1, now);
    }

    /// Sends a readiness announcement, unless the VIP may not be in the kernel yet. The engine repeats it.
    fn announce_ready(&mut self, announcement: &Announcement) {
        let Announcement { interface, address, .. } = *announcement;
        if self.backlog.is_empty()
            && !self.addresses.is_missing(interface, address)
            && let Err(error) = self.announcer.announce_ready(announcement, kernel::now())
        {
            warn!("cannot announce that the services of {address} have started: {error}");
        }
    }

    fn make_interface(&mut self, make: &Make) {
        let made = self.own_interfaces.make(make, &mut self.addresses);
        if let Err(error) = made
            && !error.is_for_want_of_a_parent()
        {
            let names = (&make.interface.name, &make.interface.parent);
            let line = self.complaints.of_interface(kernel::now(), names, error);
            line.into_iter().for_each(|line| error!("{line}"));
        }
        self.firewall.guard(&make.interface, make.link_local);
    }

    fn remove_interface(&mut self, own: &OwnInterface) {
        match self.own_interfaces.remove(own) {
            Ok(Removal::Done) => {}
            // Its guard is that of the interface which has the name now.
            Ok(Removal::Replaced) => return,
            Err(error) => error!("interface {} stays behind: {error}", own.name),
        }
        self.firewall.unguard(own);
    }

    /// A firewall that a predecessor left and nobody wants goes after the addresses that it may have blocked.
    pub(in crate::daemon) fn sweep_firewall(&mut self) {
        self.backlog.sweep_firewall();
    }

    /// In keepalived's order: the hooks, of which those whose turn it is start, the FIFOs, a mail.
    fn tell(&mut self, id: InstanceId, notice: &Notice) {
        let now = kernel::now();
        self.hooks.notice(now, id, notice, self.stores.tokens.of_hooks(&notice.name));
        if !self.hooks.wait(id) && !self.backlog.has_notice(id) {
            // There is none for this.
            self.states.hooks_started(id);
        }
        self.start_hooks(now);
        if let Some(line) = fifo_line(notice) {
            self.fifos.write(&line);
        }
        let is_mailed = matches!(
            notice.kind,
            NoticeKind::Entered(_)
                | NoticeKind::Deleted
                | NoticeKind::Stopped
                | NoticeKind::Conflict { .. }
                | NoticeKind::Trouble { .. }
        );
        if notice.scripts.smtp_alert && is_mailed {
            self.notices.push((id, notice.clone()));
        }
    }

    /// Whether hooks of this instance wait or run.
    pub(in crate::daemon) fn has_hooks(&self, id: InstanceId) -> bool {
        self.hooks.has_some(id) || self.backlog.has_notice(id)
    }

    /// Whether hooks of this instance have not started yet.
    pub(in crate::daemon) fn hooks_wait(&self, id: InstanceId) -> bool {
        self.hooks.wait(id) || self.backlog.has_notice(id)
    }

    /// Written down before: whoever sees what a hook does may kill us, and a successor would start it again.
    fn start_hooks(&mut self, now: Instant) {
        let Self { hooks, backlog, states, .. } = self;
        hooks.due(now, |instance| {
            if !backlog.has_notice(instance) {
                states.hooks_started(instance);
            }
        });
    }

    /// The notices since the last call.
    pub(in crate::daemon) fn take_notices(&mut self) -> Vec<(InstanceId, Notice)> {
        std::mem::take(&mut self.notices)
    }

    /// Whether nothing waits, neither for its turn nor for rules.
    pub(in crate::daemon) fn has_done_everything(&self) -> bool {
        self.backlog.is_empty()
    }

    /// Whether [`Self::work`] has something to do now.
    pub(in crate::daemon) fn has_work(&self) -> bool {
        !self.backlog.is_idle() || self.addresses.owes_time()
    }

    /// When [`Self::due`] wants to be called.
    pub(in crate::daemon) fn deadline(&self) -> Option<Instant> {
        let retries = [self.routing.deadline(), self.addresses.retry_at()];
        let retries = retries.into_iter().filter(|_| self.may_retry());
        // Looked for when the work is done.
        let departed = self.addresses.deadline().filter(|_| !self.has_work());
        let deadlines =
            [self.hooks.deadline(), departed, self.backlog.patience_ends(), self.own_interfaces.deadline()];
        deadlines.into_iter().chain(retries).flatten().min()
    }

    /// Whether what the kernel refused may be tried again: something on the list may be about to remove it.
    fn may_retry(&self) -> bool {
        self.backlog.is_empty()
    }

    /// Does what was put off until now, as far as `engine` still wants it.
    pub(in crate::daemon) fn due(&mut self, now: Instant, engine: &Engine) {
        self.start_hooks(now);
        if self.own_interfaces.deadline().is_some_and(|deadline| deadline <= now) {
            self.own_interfaces.look_after_settings(now);
        }
        if self.backlog.patience_ends().is_some_and(|ends| ends <= now) {
            error!("nftables does not answer: addresses are taken before packets to them are dropped");
            self.backlog.lose_patience(now);
        }
        if !self.may_retry() {
            return;
        }
        if self.routing.deadline().is_some_and(|deadline| deadline <= now) {
            self.routing.retry(now, |routing| engine.holds_routing(routing));
        }
        if self.addresses.retry_at().is_some_and(|at| at <= now) {
            self.retry_addresses(now, engine);
        }
    }

    /// Addresses that the kernel refused may come now. Others have found nobody there meanwhile.
    fn retry_addresses(&mut self, now: Instant, engine: &Engine) {
        let came = self.addresses.retry(now, |placed| engine.holds(placed));
        for InterfaceAddress { interface, address } in &came {
            info!("address {} on interface {} is in place now", address.prefix, interface.get());
        }
        let has_come = |one: &&Announcement| {
            came.iter().any(|placed| {
                (placed.interface, placed.address.prefix.address()) == (one.interface, one.address)
            })
        };
        let news: Vec<_> = engine.announced().filter(has_come).copied().collect();
        self.announce(&news, now);
    }
}

/// Whether an order takes away what a master holds, or tells its peers to take over.
fn gives_up(action: &Action) -> bool {
    match action {
        Action::RemoveInterface(_) | Action::DropStatics(_) | Action::AskStore(_) => true,
        Action::Vrrp(_, order) => matches!(
            order,
            vrrp::Action::Send(_)
                | vrrp::Action::RemoveAddresses(_)
                | vrrp::Action::RemoveRouting(_)
                | vrrp::Action::UnblockPackets(_)
        ),
        _ => false,
    }
}

/// Sends an advert.
pub(super) fn send(
    sockets: &mut VrrpSockets,
    complaints: &mut Complaints,
    id: InstanceId,
    transmission: &Transmission,
) {
    if let Err(error) = sockets.send(transmission)
        && let Some(line) = complaints.of_advert(kernel::now(), id, error)
    {
        warn!(vrid = %transmission.advert.vrid, to = %transmission.destination, "{line}");
    }
}
