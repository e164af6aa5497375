//! Tests of `fence` blocks, including validation of agent parameters.

use std::time::Duration;

use vrrpd_model::config::FenceAction;

use super::{VALID, on_fake_host};

const GOOD: &str = "
vrrp_service fs {
    agent /bin/check
    params {
        device /dev/sdb
    }
}
vrrp_takeover VI_1 {
    services {
        fs
    }
    lease {
        etcd http://127.0.0.1:2379
        on_store_loss release
    }
    fence node1 {
        agent fence_small
        action off
        params {
            ip 192.0.2.7
            plug 7
        }
        timeout 30
    }
    fence node2 {
        agent /usr/sbin/fence_small
        action off
        params {
            ipaddr 192.0.2.8
            plug \"a b\"
        }
    }
}
";

fn file(text: &str) -> String {
    let valid = VALID.replace("@@", "");
    valid.replacen("virtual_router_id", "state BACKUP\n    nopreempt\n    virtual_router_id", 1) + text
}

#[test]
fn fence_blocks_list_all_nodes_and_identify_the_local_one() {
    let (reading, problems) = on_fake_host(&file(GOOD));
    assert_eq!((problems.as_str(), reading.exit_status()), ("", 0));
    let model = reading.for_start().unwrap();
    let fences = model.takeovers[0].fence.as_ref().unwrap();
    assert_eq!(fences.own, "node1");
    let [first, second] = &fences.nodes[..] else { panic!("{fences:?}") };
    assert_eq!(
        (first.name.as_str(), first.action, first.timeout),
        ("node1", FenceAction::Off, Duration::from_secs(30))
    );
    assert_eq!((first.program(), second.timeout), (second.program(), Duration::from_secs(60)));
    assert_eq!(second.params[1], ("plug".to_owned(), "a b".to_owned()));
}

#[test]
fn a_mistake_rejects_start_and_reload_with_a_suggestion() {
    for (right, wrong, message) in [
        (
            "plug 7",
            "plgu 7",
            "fence `node1` has the parameter `plgu`, which its agent does not support; vrrpd will not start; \
             did you mean `plug`?",
        ),
        ("ip 192.0.2.7", "", "fence `node1` lacks the parameter `ip`, which its agent requires"),
        ("ip 192.0.2.7", "ip 192.0.2.7\naction on", "has `action` in `params`"),
        (
            "agent fence_small",
            "agent fence_smal",
            "`/usr/sbin/fence_smal` does not exist; vrrpd will not start; did you mean `fence_small`?",
        ),
        ("agent fence_small", "agent ipmilan", "expected the name of a fence agent, such as fence_ipmilan"),
        ("agent fence_small", "", "fence `node1` has no `agent`"),
        (
            "action off",
            "action reboot",
            "does not support the action `reboot`; vrrpd will not start; did you mean `action off`?",
        ),
        ("action off", "action on", "expected `reboot` or `off`"),
        ("action off", "acton off", "did you mean `action`?"),
        ("timeout 30", "timeout 1", "expected 5 to 3600"),
        ("fence node2", "fence node1", "fence `node1` is defined more than once"),
        (
            "ipaddr 192.0.2.8\n            plug \"a b\"",
            "plug 7\n            ip 192.0.2.7",
            "fence `node2` has the same agent and `params` as `node1`, so it would fence that node; vrrpd \
             will not start",
        ),
        (
            "fence node1",
            "fence noed1",
            "has no `fence node1` block, so the other nodes cannot fence this node (the node name is set \
             with `-i`); vrrpd will not start; did you mean `noed1`?",
        ),
        ("on_store_loss release", "on_store_loss vrrp", "has a `fence` with `on_store_loss vrrp`"),
        ("fence node2", "fence rack/node2", "has an invalid node name"),
        ("fence node2", "fence", "`fence` needs"),
        ("fence node2", "fence", "has a `fence` block for only one node"),
        (
            "    services {\n        fs\n    }\n",
            "    services {\n        address\n    }\n",
            "has a `fence` but no `services`",
        ),
        (
            "    lease {\n        etcd http://127.0.0.1:2379\n        on_store_loss release\n    }\n",
            "",
            "has a `fence` but no `lease`",
        ),
    ] {
        let text = GOOD.replacen(right, wrong, 1);
        assert_ne!(text, GOOD, "{right}");
        let (reading, problems) = on_fake_host(&file(&text));
        assert!(problems.contains(message), "{wrong}:\n{problems}");
        assert!(reading.clone().for_reload().is_err(), "{wrong}:\n{problems}");
        assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(2), "{wrong}:\n{problems}");
    }
}
