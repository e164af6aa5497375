//! Builds the test configurations for virtual servers, health checks and BFD.

use super::{Probe, bfd, checker, file, lvs};

/// Template of a `virtual_server_group` and a virtual server that uses it. The line under test replaces
/// `@L@`.
const GROUP: &str = "virtual_server_group g {\n@L@\n}\nvirtual_server group g {\nprotocol TCP\nlb_algo rr\n\
                     lb_kind NAT\nreal_server 192.0.2.200 80 {\n}\n}\n";

pub(crate) fn probes() -> Vec<Probe> {
    let mut all = Vec::new();
    let mut add = |block: &str, lines: &[&str], text: &dyn Fn(&str) -> String| {
        all.extend(lines.iter().map(|line| file(&format!("{block}: {line}"), &text(line))));
    };
    add("virtual_server", lvs::HEADS, &|line| {
        server("", "").replace("virtual_server 192.0.2.100 80 {", &format!("virtual_server {line} {{"))
    });
    add("virtual_server_group", lvs::GROUP, &|line| GROUP.replace("@L@", line));
    add("virtual_server", lvs::SERVER, &|line| server(line, ""));
    add("real_server", lvs::REAL, &|line| server("", line));
    add("virtual servers", lvs::FILES, &str::to_owned);
    for block in ["TCP_CHECK", "PING_CHECK", "UDP_CHECK", "DNS_CHECK", "SMTP_CHECK"] {
        add(block, checker::NETWORK, &|line| check(block, line));
    }
    add("host", checker::NETWORK, &|line| check("SMTP_CHECK", &format!("host {{\n{line}\n}}")));
    add("SMTP_CHECK", checker::SMTP_CHECK, &|line| check("SMTP_CHECK", line));
    add("DNS_CHECK", checker::DNS_CHECK, &|line| check("DNS_CHECK", line));
    add("UDP_CHECK", checker::UDP_CHECK, &|line| check("UDP_CHECK", line));
    for block in ["HTTP_GET", "SSL_GET"] {
        let url = "url {\npath /\n}";
        add(block, checker::NETWORK, &|line| check(block, &format!("{line}\n{url}")));
        add(block, checker::HTTP_GET, &|line| check(block, &line.replace("@U@", url)));
        add(block, checker::URL, &|line| check(block, &format!("url {{\npath /\n{line}\n}}")));
    }
    add("MISC_CHECK", checker::MISC_CHECK, &|line| check("MISC_CHECK", line));
    add("FILE_CHECK", checker::FILE_CHECK, &|line| {
        format!("track_file f {{\nfile /etc/hostname\n}}\n{}", check("FILE_CHECK", line))
    });
    add("BFD_CHECK", checker::BFD_CHECK, &|line| session("") + &check("BFD_CHECK", line));
    add("bfd_instance", bfd::INNER, &session);
    add("bfd_instance", bfd::FILES, &str::to_owned);
    let forever = file("a delay_loop of 500,000 years", &server("delay_loop 18446744073709", ""))
        .differs("delays end at 30,000 years");
    let bare = file("SSL without a block", "SSL\n").differs("a block is missing, which keepalived ignores");
    let empty = file("an empty quorum_up", &server("quorum_up \"\"", ""))
        .differs("a script without a name is a mistake");
    let open = file("quorum_up with an open quote", &server("quorum_up \"a b", ""));
    let unknown_user =
        format!("global_defs {{\nscript_user nobodyhere\n}}\n{}", server("quorum_up /usr/bin/true", ""));
    let unknown_user = file("quorum_up with an unknown script_user", &unknown_user);
    let sni_name = file("SSL_GET: sni_name", &check("SSL_GET", "sni_name a.example\nurl {\npath /\n}"))
        .differs("keepalived accepts it only after 2.4.3");
    all.extend([forever, bare, empty, open, unknown_user, sni_name]);
    all
}

/// Returns a virtual server with `line` in its own block and `real` in that of its real server.
fn server(line: &str, real: &str) -> String {
    format!(
        "virtual_server 192.0.2.100 80 {{\nprotocol TCP\nlb_algo rr\nlb_kind NAT\n{line}\n\
         real_server 192.0.2.200 80 {{\n{real}\n}}\n}}\n"
    )
}

fn check(block: &str, line: &str) -> String {
    server("", &format!("{block} {{\n{line}\n}}"))
}

fn session(line: &str) -> String {
    format!("bfd_instance b {{\nneighbor_ip 192.0.2.9\n{line}\n}}\n")
}
