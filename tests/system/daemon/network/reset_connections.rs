//! `reset_connections`: clients of a VIP that leaves are reset at once, and nothing else is affected.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

use nix::sys::signal::Signal;

use super::connections::{Connection, LIMIT, command, listen};
use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, LOW, Protocol};

const KEYWORD: &str = "@vrrpd reset_connections";

fn start_master(lab: &Lab, protocol: Protocol, lines: &[&str]) -> Node {
    lab.add_ipv6_client();
    let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, lines));
    lab.wait(LIMIT, "node 1 holds the VIP", || node.has_address(protocol.vip()));
    node
}

#[test]
fn a_master_without_a_link_keeps_its_connections_for_the_return_of_the_vip() {
    let (lab, protocol) = (Lab::new(1), Protocol::V3);
    let master = start_master(&lab, protocol, &[KEYWORD]);
    let mut connection = Connection::open(&lab, &listen(&master, "::"), protocol.bare_vip());

    master.host().unplug();
    lab.wait(LIMIT, "the VIP is removed", || !master.has_address(protocol.vip()));
    master.host().plug();
    lab.wait(LIMIT, "the VIP has returned", || master.has_address(protocol.vip()));
    connection.assert_works();
}

/// Tests that run alone, because the daemon stops resetting after 250 ms, or because they need a guest.
mod exclusive {
    use super::*;

    #[test]
    fn a_switchover_resets_the_clients_and_the_listeners_serve_again_after_a_failback() {
        for (protocol, lines, own_address) in [
            (Protocol::V3, &[KEYWORD][..], "10.0.0.1"),
            (Protocol::V3, &[KEYWORD, "use_vmac"], "10.0.0.1"),
            (Protocol::V3Ipv6, &[KEYWORD], "2001:db8::1"),
        ] {
            let (lab, vip) = (Lab::new(2), protocol.bare_vip());
            let master = start_master(&lab, protocol, lines);
            let backup = lab.host(2).start(Program::Subject, &protocol.configuration(2, LOW, lines));
            backup.wait_for_log("Entering BACKUP STATE");
            // The wildcard listener has IPv6 sockets for IPv4 clients.
            let listeners = [listen(&master, vip), listen(&master, "::")];
            let mut unrelated = Connection::open(&lab, &listeners[1], own_address);
            let mut clients = listeners.each_ref().map(|listener| Connection::open(&lab, listener, vip));

            command(&master, &["switchover", "VI_1"]);
            clients.iter_mut().for_each(Connection::assert_reset);
            unrelated.assert_works();
            master.wait_for_log("TCP connections reset before the removal of their VIPs: 2");
            assert!(command(&master, &["metrics"]).contains("vrrpd_connections_reset_total 2\n"));
            assert!(command(&master, &["status", "--json"]).contains(r#""connections_reset":2"#));

            command(&master, &["switchover", "--back", "VI_1"]);
            lab.wait(LIMIT, "node 1 holds the VIP alone", || {
                master.has_address(protocol.vip()) && !backup.has_address(protocol.vip())
            });
            for listener in &listeners {
                Connection::open(&lab, listener, vip).assert_works();
            }
        }
    }

    #[test]
    fn a_stop_resets_more_connections_than_one_step_handles() {
        let (lab, protocol) = (Lab::new(1), Protocol::V3);
        let master = start_master(&lab, protocol, &[KEYWORD]);
        let listener = listen(&master, "0.0.0.0");
        let mut clients: Vec<_> =
            (0..120).map(|_| Connection::open(&lab, &listener, protocol.bare_vip())).collect();
        assert!(master.stop(LIMIT).success());
        clients.iter_mut().for_each(Connection::assert_reset);
    }

    #[test]
    fn a_client_that_reconnects_at_once_reaches_the_next_master() {
        let (lab, protocol) = (Lab::new(2), Protocol::V3);
        let master = start_master(&lab, protocol, &[KEYWORD]);
        let backup = lab.host(2).start(Program::Subject, &protocol.configuration(2, LOW, &[KEYWORD]));
        backup.wait_for_log("Entering BACKUP STATE");
        let listeners = [&master, &backup]
            .map(|node| node.host().namespace().inside(|| TcpListener::bind("0.0.0.0:80")).unwrap());
        // So many connections that the first clients reconnect before the last are reset.
        let clients: Vec<_> =
            (0..100).map(|_| Connection::open(&lab, &listeners[0], protocol.bare_vip())).collect();
        let reconnect = |mut connection: Connection| {
            let vip = connection.client.peer_addr().unwrap();
            connection.assert_reset();
            let client = TcpStream::connect_timeout(&vip, LIMIT).unwrap();
            client.set_read_timeout(Some(LIMIT)).unwrap();
            (&client).read_exact(&mut [0]).unwrap();
        };
        let (count, bridge) = (clients.len(), &lab.bridge);
        thread::scope(|scope| {
            for connection in clients {
                scope.spawn(move || bridge.inside(|| reconnect(connection)));
            }
            command(&master, &["switchover", "VI_1"]);
            listeners[1].set_nonblocking(true).unwrap();
            let mut accepted = Vec::new();
            lab.wait(LIMIT, "all clients are connected to node 2", || {
                while let Ok((mut server, _)) = listeners[1].accept() {
                    server.write_all(b"x").unwrap();
                    accepted.push(server);
                }
                accepted.len() == count
            });
        });
    }

    #[test]
    fn only_a_vip_that_leaves_and_has_the_keyword_is_reset() {
        let (lab, protocol) = (Lab::new(1), Protocol::V3);
        let other = "vrrp_instance other {\ninterface eth0\nvirtual_router_id 52\nversion 3\nadvert_int 0.1\n\
                 virtual_ipaddress {\n10.0.0.102/24\n}\n}\n";
        let configuration = |vips: &str| {
            let excluded = format!("virtual_ipaddress_excluded {{\n{vips}\n}}");
            protocol.configuration(1, HIGH, &[KEYWORD, &excluded]) + other
        };
        let master = lab.host(1).start(Program::Subject, &configuration("10.0.0.101/24"));
        lab.wait(LIMIT, "both instances are MASTER", || {
            master.has_address("10.0.0.101/24") && master.has_address("10.0.0.102/24")
        });
        let listener = listen(&master, "0.0.0.0");
        let [mut kept, mut removed, mut without_keyword] =
            ["10.0.0.100", "10.0.0.101", "10.0.0.102"].map(|vip| Connection::open(&lab, &listener, vip));

        master.write_configuration(&configuration("10.0.0.103/24"));
        command(&master, &["reload"]);
        removed.assert_reset();
        kept.assert_works();

        let worker = master.worker().unwrap();
        nix::sys::signal::kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "the VRRP process is replaced", || {
            master.worker().is_some_and(|next| next != worker)
        });
        command(&master, &["reload"]);
        kept.assert_works();

        assert!(master.stop(LIMIT).success());
        kept.assert_reset();
        lab.host(1).ip("address add 10.0.0.102/24 dev eth0");
        without_keyword.assert_works();
    }
}

mod in_guest {
    use super::*;

    /// The kernel of user-mode Linux lacks `CONFIG_INET_DIAG_DESTROY`.
    #[test]
    fn a_kernel_without_support_gets_one_warning() {
        if !guest::is_inside() {
            return guest::rerun_in_uml();
        }
        let (lab, protocol) = (Lab::new(1), Protocol::V3);
        let master = start_master(&lab, protocol, &[KEYWORD]);
        let _client = Connection::open(&lab, &listen(&master, "0.0.0.0"), protocol.bare_vip());
        command(&master, &["reload"]);
        let (status, output) = run_command(&master, &["status", "--check"]);
        assert!(status == Some(1) && output.contains("reset_unavailable"), "{output}");
        assert!(master.stop(LIMIT).success());
        assert!(!master.has_address(protocol.vip()));
        master.assert_logged("the kernel lacks CONFIG_INET_DIAG_DESTROY", 1);
    }
}
