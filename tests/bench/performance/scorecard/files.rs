//! The files of a node: those of `examples/haproxy-pair` with the lab's addresses, and the configuration of keepalived.

use crate::pair::Program;

const KEEPALIVED_CONF: &str = include_str!("../../../../examples/haproxy-pair/keepalived.conf");
const HAPROXY_CFG: &str = include_str!("../../../../examples/haproxy-pair/haproxy.cfg");
const NFTABLES: &str = include_str!("../../../../examples/haproxy-pair/nftables.nft");

fn in_lab(text: &str) -> String {
    text.replace("192.0.2.", "10.0.0.")
}

pub(super) fn firewall() -> String {
    in_lab(NFTABLES)
}

/// One thread spares the machine. The timeout keeps HAProxy from closing idle connections in a run of over 50 s.
pub(super) fn haproxy() -> String {
    let text = in_lab(HAPROXY_CFG).replace("\nglobal\n", "\nglobal\n    nbthread 1\n");
    text.replace("\ndefaults\n", "\ndefaults\n    timeout tunnel 1h\n")
}

/// Returns the configuration of the node `number`. `drain_limit` replaces the seconds of `drain_connections`.
pub(super) fn daemon(program: Program, number: u8, drain_limit: u32) -> String {
    if program == Program::Keepalived {
        return baseline(if number == 1 { 150 } else { 100 });
    }

    for_node(KEEPALIVED_CONF, number)
        .replace("drain_connections 60", &format!("drain_connections {drain_limit}"))
}

/// Adapts a file that both nodes share to the node `number`.
pub(super) fn for_node(shared: &str, number: u8) -> String {
    // All hosts of a lab have the same name.
    let (own, other) = if number == 1 { ("@lb1 ", "@^lb1 ") } else { ("@^lb1 ", "@lb1 ") };
    in_lab(shared).replace(own, "").replace(other, "# ")
}

fn baseline(priority: u8) -> String {
    format!(
        r#"global_defs {{
               script_user nobody
               enable_script_security
           }}
           vrrp_script haproxy {{
               script "/usr/bin/curl -fs http://127.0.0.1:8008/health"
               interval 2
               fall 2
           }}
           vrrp_instance web {{
               interface eth0
               virtual_router_id 51
               priority {priority}
               advert_int 1
               virtual_ipaddress {{
                   10.0.0.100/24
               }}
               virtual_ipaddress_excluded {{
                   2001:db8::100/64
               }}
               track_script {{
                   haproxy
               }}
           }}
"#
    )
}
