//! The examples at the end of each help text and in the manual page.

/// Returns the example command lines of the subcommand `name`, or those of the program itself for `vrrpd`.
pub fn examples(name: &str) -> &'static [&'static str] {
    match name {
        "vrrpd" => &[
            "vrrpd check keepalived.conf",
            "vrrpd --dont-fork --log-console -f keepalived.conf",
            "vrrpd status",
            "vrrpd help maintenance",
        ],
        "status" => &["vrrpd status", "vrrpd status web --json", "vrrpd status --check --expect web=master"],
        "why" => &["vrrpd why", "vrrpd why web"],
        "nodes" => &["vrrpd nodes", "vrrpd nodes --json"],
        "watch" => &["vrrpd watch", "vrrpd watch web --json"],
        "wait" => &["vrrpd wait web master --timeout 10s", "vrrpd wait web settled"],
        "metrics" => &["vrrpd metrics", "vrrpd metrics --output /var/lib/node_exporter/vrrpd.prom"],
        "switchover" => &[
            "vrrpd switchover web",
            "vrrpd switchover web --to lb2",
            "vrrpd switchover --all --for 30m",
            "vrrpd switchover web --back",
        ],
        "maintenance" => &[
            "vrrpd maintenance on web --reason upgrade --for 1.5h",
            "vrrpd maintenance pause --all --for 1h",
            "vrrpd maintenance off --all",
        ],
        "reload" => &[
            "vrrpd reload --dry-run",
            "vrrpd reload",
            "vrrpd reload --deny warnings",
            "vrrpd reload --force",
        ],
        "upgrade" => &["vrrpd upgrade"],
        "announce" => &["vrrpd announce web", "vrrpd announce --all"],
        "fenced" => &["vrrpd fenced node2"],
        "service" => &["vrrpd service postgres cleanup", "vrrpd service postgres unmanage --for 2h"],
        "server" => &[
            "vrrpd server 10.0.0.100:80/tcp 10.0.1.5:80 drain --for 30m",
            "vrrpd server 10.0.0.100:80/tcp 10.0.1.5:80 weight 5",
            "vrrpd server 10.0.0.100:80/tcp 10.0.1.5:80 ready",
        ],
        "doctor" => &[
            "vrrpd doctor",
            "vrrpd doctor -f keepalived.conf --for 10s --json",
            "vrrpd doctor --interface eth0",
        ],
        "check" => &[
            "vrrpd check keepalived.conf",
            "vrrpd check --cluster --deny failover lb1.conf lb2.conf",
            "vrrpd check --deny warnings --allow short-interval keepalived.conf",
            "vrrpd check --root files files/etc/keepalived/keepalived.conf",
            "vrrpd check --cluster lb1/keepalived.conf lb2/keepalived.conf",
        ],
        "fmt" => &[
            "vrrpd fmt keepalived.conf",
            "vrrpd fmt --write conf.d/*.conf",
            "vrrpd fmt --check keepalived.conf",
        ],
        "simulate" => &[
            "vrrpd simulate a.conf b.conf --kill a@10s --expect master=b@20s",
            "vrrpd simulate a.conf b.conf --cut a-b@10s+30s --output timeline.svg",
        ],
        "explain" => &["vrrpd explain", "vrrpd explain weight-too-small", "vrrpd explain split_brain"],
        "completions" => &["vrrpd completions bash > /etc/bash_completion.d/vrrpd"],
        "version" => &["vrrpd version"],
        "help" => &["vrrpd help", "vrrpd help switchover"],
        _ => &[],
    }
}
