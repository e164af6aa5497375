//! What follows an instance when an edit changes its name, VRID or sync group: maintenance and notifications.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::{IfIndex, IfName, Instant};
use vrrpd_proto::engine::{Action, CommandInfo, Engine, Event, OperatorAction, OperatorCommand, Resume};
use vrrpd_proto::notify::fifo_line;
use vrrpd_proto::track::{Link, LinkAddress};
use vrrpd_proto::vrrp;

const FIRST: &str = "a:1:1,3 b:2:2";

/// Builds a configuration from instances `NAME:VRID:HOSTS`, with a VIP for each host number, and groups `NAME:MEMBERS`.
fn model(blocks: &str) -> Model {
    let mut text = String::new();
    for block in blocks.split(' ') {
        match block.split(':').collect::<Vec<_>>()[..] {
            [name, vrid, hosts] => writeln!(
                text,
                "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\nvirtual_ipaddress {{\n10.0.0.{}\n}}\n}}",
                hosts.replace(',', "\n10.0.0.")
            ),
            [name, members] => {
                writeln!(text, "vrrp_sync_group {name} {{\ngroup {{\n{}\n}}\n}}", members.replace(',', "\n"))
            }
            _ => panic!("invalid block {block}"),
        }
        .unwrap();
    }
    vrrpd_config::invariants::model_or_problems(text.as_bytes()).for_start().unwrap()
}

struct Node {
    engine: Engine,
    now: Instant,
}

impl Node {
    fn start(blocks: &str, resume: &Resume) -> Self {
        let mut node = Self { engine: Engine::new(model(blocks), Instant::ZERO), now: Instant::ZERO };
        let (interface, address) = (IfIndex::new(2).unwrap(), [10, 0, 0, 200].into());
        node.handle(Event::Link(Link::plain(interface, IfName::new("eth0").unwrap())));
        node.handle(Event::Address(LinkAddress {
            interface,
            address,
            prefix_len: 24,
            secondary: false,
            tentative: false,
        }));
        node.handle(Event::Start(resume));
        node
    }

    /// Starts [`FIRST`] with `a` in maintenance and `b` as MASTER.
    fn in_maintenance() -> Self {
        let mut node = Self::start(FIRST, &Resume::default());
        let action = OperatorAction::EnterMaintenance { release: false, force: true };
        let info =
            Arc::new(CommandInfo { reason: "disk".into(), until: Some(600), ..CommandInfo::default() });
        node.handle(Event::Command(OperatorCommand { id: 1, names: vec!["a".into()], action, info }));
        node.now = node.now + Duration::from_secs(4);
        node.handle(Event::Due);
        node
    }

    /// Returns the FIFO lines that `event` causes.
    fn handle(&mut self, event: Event<'_>) -> String {
        let mut actions = Vec::new();
        self.engine.handle(self.now, event, &mut actions);
        while self.engine.is_reloading() {
            self.engine.handle(self.now, Event::Due, &mut actions);
        }
        let lines = actions.iter().filter_map(|action| match action {
            Action::Vrrp(_, vrrp::Action::Notify(notice)) => fifo_line(notice),
            _ => None,
        });
        lines.collect()
    }

    fn reload(&mut self, blocks: &str) -> String {
        self.handle(Event::Reload(Box::new(model(blocks))))
    }
}

#[test]
fn maintenance_follows_an_instance_through_a_reload_and_a_restart() {
    for (edited, expected) in [
        ("c:1:9 b:2:2", "c"),
        ("a:9:9 b:2:2", "a"),
        ("b:2:2 c:9:3", "c"),
        ("b:1:1,3 a:2:2", "b"),
        ("a:2:1,3 b:1:2", "a"),
        ("a:1:1 b:2:2 c:9:3", "ac"),
        ("a:1:1,3 b:2:2 c:9:9 g:a,c", "ac"),
        ("b:2:2 c:9:9", ""),
    ] {
        let mut reloaded = Node::in_maintenance();
        let saved = reloaded.engine.view().save();
        reloaded.engine.take_admin_states();
        reloaded.reload(edited);
        for mut node in [reloaded, Node::start(edited, &saved)] {
            let states = node.engine.take_admin_states().unwrap();
            let names: String = states.iter().filter_map(|(instance, _)| instance.name()).collect();
            assert_eq!(names, expected, "{edited}");
            assert!(states.iter().all(|(_, state)| *state == saved.admin_states[0].1), "{edited}");
            let mut masters = node.engine.instances().filter(|instance| instance.is_master());
            assert!(!masters.any(|master| expected.contains(&master.settings().name)), "{edited}");
        }
    }
}

#[test]
fn a_new_instance_starts_in_maintenance_only_if_the_whole_node_is_in_it() {
    let (on, off) =
        (OperatorAction::EnterMaintenance { release: false, force: true }, OperatorAction::LeaveMaintenance);
    let extended = "a:1:1,3 b:2:2 c:9:9";
    for (commands, edited, expected) in [
        (vec![(on, "")], extended, "abc"),
        (vec![(on, "a b")], extended, "ab"),
        (vec![(on, ""), (off, "b")], extended, "a"),
        (vec![(on, "")], "c:9:9", ""),
    ] {
        let mut reloaded = Node::start(FIRST, &Resume::default());
        reloaded.now = reloaded.now + Duration::from_secs(4);
        reloaded.handle(Event::Due);
        for (action, names) in commands {
            let names = names.split_whitespace().map(str::to_owned).collect();
            reloaded.handle(Event::Command(OperatorCommand { id: 1, names, action, info: Arc::default() }));
            reloaded.now = reloaded.now + Duration::from_secs(10);
            reloaded.handle(Event::Due);
        }
        let saved = reloaded.engine.view().save();
        reloaded.reload(edited);
        for mut node in [reloaded, Node::start(edited, &saved)] {
            node.now = node.now + Duration::from_secs(4);
            node.handle(Event::Due);
            let states = node.engine.view().save().admin_states;
            let names: String = states.iter().filter_map(|(instance, _)| instance.name()).collect();
            assert_eq!(names, expected, "{edited}");
            let mut masters = node.engine.instances().filter(|instance| instance.is_master());
            assert!(!masters.any(|master| expected.contains(&master.settings().name)), "{edited}");
        }
    }
}

#[test]
fn a_rename_is_notified_only_if_the_name_was_last_notified_with_another_state() {
    let mut node = Node::in_maintenance();
    assert_eq!(node.reload("c:1:1,3 d:2:2"), "");
    assert_eq!(node.reload(FIRST), "");
    assert_eq!(node.reload("b:1:1,3 a:2:2"), "INSTANCE \"b\" BACKUP 100\nINSTANCE \"a\" MASTER 100\n");
}

#[test]
fn an_instance_that_is_removed_and_added_again_continues_its_queue_of_scripts() {
    let mut node = Node::start(FIRST, &Resume::default());
    let ids: Vec<_> = node.engine.ids().collect();
    node.reload("b:2:2");
    node.reload(FIRST);
    assert!(node.engine.ids().eq(ids));
}
