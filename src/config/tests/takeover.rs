//! Tests of `vrrp_service`, `vrrp_takeover` and `lease`: valid blocks are accepted, and every mistake is
//! fatal.

use std::time::Duration;

use vrrpd_model::config::{Agent, Preemption};
use vrrpd_model::units::stable_hash;

use super::{VALID, check, on_fake_host};

const GOOD: &str = "
vrrp_service fs {
    agent /bin/check
    params {
        device /dev/sdb
    }
    stop_timeout 60
}
vrrp_service app {
    agent systemd:nginx
    interval 0
}
vrrp_takeover VI_1 {
    services {
        fs
        address
        app
    }
    fail_limit 2 60
}
";

fn file(text: &str) -> String {
    VALID.replace("@@", "") + text
}

#[test]
fn services_are_split_at_the_address_entry() {
    let (reading, problems) = on_fake_host(&file(GOOD));
    assert_eq!((problems.as_str(), reading.exit_status()), ("", 0));
    let model = reading.for_start().unwrap();
    let takeover = &model.takeovers[0];
    let names = |services: &[std::sync::Arc<vrrpd_model::config::VrrpService>]| {
        services.iter().map(|service| service.name.clone()).collect::<Vec<_>>()
    };
    assert_eq!(
        (names(&takeover.above), names(&takeover.below)),
        (vec!["fs".to_owned()], vec!["app".to_owned()])
    );
    assert_eq!((takeover.fail_limit, takeover.fail_time), (2, Duration::from_secs(60)));
    let (fs, app) = (&takeover.above[0], &takeover.below[0]);
    let seconds = [fs.start_timeout, fs.stop_timeout, fs.interval, app.interval].map(|time| time.as_secs());
    assert_eq!(seconds, [7, 60, 20, 0], "from the agent, configured, default, disabled");
    assert_eq!(app.agent, Agent::Systemd("nginx.service".to_owned()));
}

#[test]
fn the_default_timeouts_of_a_systemd_service_outlast_those_of_its_unit() {
    for (lines, expected) in [
        ("systemd:nginx", [100, 100]),
        ("systemd:db", [910, 20]),
        ("systemd:db\nstart_timeout 3\nstop_timeout 3600", [3, 3_600]),
    ] {
        let (reading, _) = on_fake_host(&file(&GOOD.replace("systemd:nginx", lines)));
        let app = &reading.for_start().unwrap().takeovers[0].below[0];
        assert_eq!([app.start_timeout.as_secs(), app.stop_timeout.as_secs()], expected, "{lines}");
        let is_default = !lines.contains("timeout");
        assert_eq!([app.has_default_start_timeout, app.has_default_stop_timeout], [is_default; 2]);
    }
}

#[test]
fn without_an_address_entry_the_vips_come_first() {
    let (reading, _) = on_fake_host(&file(&GOOD.replace("        address\n", "")));
    let takeover = &reading.for_start().unwrap().takeovers[0];
    assert_eq!((takeover.above.len(), takeover.below.len()), (0, 2));
}

#[test]
fn every_mistake_rejects_start_and_reload_with_a_suggestion() {
    for (right, wrong, message) in [
        (
            "stop_timeout 60",
            "stop_timout 60",
            "unknown keyword `stop_timout` in vrrp_service; did you mean `stop_timeout`?",
        ),
        ("stop_timeout 60", "stop_timeout soon", "expected 1 to 86400 seconds, found `soon`"),
        ("stop_timeout 60", "stop_timeout 60 s", "unexpected argument `s` after `stop_timeout`"),
        (
            "agent /bin/check",
            "agent /bin/chekc",
            "`/bin/chekc` does not exist; vrrpd will not start; did you mean `/bin/check`?",
        ),
        ("agent /bin/check", "agent ocf:heartbeat", "expected ocf:PROVIDER:TYPE"),
        ("agent /bin/check", "agent ocf:../../bin:sh", "expected ocf:PROVIDER:TYPE"),
        ("agent /bin/check", "", "vrrp_service `fs` has no `agent`"),
        (
            "device /dev",
            "devcie /dev",
            "`devcie`, which its agent does not support; vrrpd will not start; did you mean `device`?",
        ),
        ("device /dev/sdb", "device /dev/sdb 1", "one value, quoted if it contains spaces"),
        ("device /dev/sdb", "", "lacks the parameter `device`, which its agent requires"),
        ("device /dev/sdb", "device /dev/sdb\ndevice /dev/sdc", "parameter `device` is listed twice"),
        ("device /dev/sdb", "device= /dev/sdb", "expected a parameter name"),
        ("interval 0", "interval 0.01", "expected 0, or at least 0.1 seconds"),
        ("        fs\n        address\n        app\n", "", "lists no `services`"),
        ("systemd:nginx", "nginx", "expected ocf:PROVIDER:TYPE"),
        ("systemd:nginx", "systemd:ngnix", "did you mean `systemd:nginx.service`?"),
        ("interval 0", "params {\nport 80\n}", "which systemd units do not support"),
        (
            "takeover VI_1",
            "takeover VI_2",
            "does not name a vrrp_instance or vrrp_sync_group; vrrpd will not start; did you mean `VI_1`?",
        ),
        ("vrrp_takeover VI_1", "vrrp_takover VI_1", "did you mean `vrrp_takeover`?"),
        ("        fs\n", "        sf\n        fsx\n", "lists `sf`, which is not a defined vrrp_service"),
        ("        app\n", "        ap\n", "vrrp_service `app` is not listed in any vrrp_takeover"),
        ("        app\n", "        adress\n        app\n", "did you mean `address`?"),
        ("        app\n", "        app\n        fs\n", "vrrp_service `fs` is listed twice"),
        ("fail_limit 2 60", "fail_limit 2", "`fail_limit` needs a count and a number of seconds"),
        ("fail_limit 2 60", "fail_limit 0 60", "expected 1 to 1000"),
        ("vrrp_service app", "vrrp_service fs", "vrrp_service `fs` is defined more than once"),
    ] {
        let text = GOOD.replacen(right, wrong, 1);
        assert_ne!(text, GOOD, "{right}");
        let (reading, problems) = on_fake_host(&file(&text));
        assert!(problems.contains(message), "{wrong}:\n{problems}");
        assert_ne!(reading.exit_status(), 0, "{wrong}:\n{problems}");
        assert!(reading.clone().for_reload().is_err(), "{wrong}:\n{problems}");
        assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(2), "{wrong}:\n{problems}");
    }
}

#[test]
fn a_group_is_taken_over_as_a_whole() {
    let group = "vrrp_sync_group G {\n group {\n VI_1\n VI_2\n }\n}\n";
    let second = VALID.replace("@@", "").replace("VI_1", "VI_2").replace("id 51", "id 52");
    let text = file(&(second + group + GOOD));
    let output = check(&text);
    assert!(output.contains("vrrp_takeover `VI_1` names a member of sync group `G`"), "{output}");
    let output = check(&text.replace("takeover VI_1", "takeover G"));
    assert_eq!(output, "\nexit 0");
}

#[test]
fn two_takeovers_cannot_share_a_service() {
    let second = VALID.replace("@@", "").replace("VI_1", "VI_2").replace("id 51", "id 52");
    let (reading, problems) =
        on_fake_host(&file(&(second + GOOD + "vrrp_takeover VI_2 {\nservices {\nfs\n}\n}\n")));
    assert!(problems.contains("`VI_2` lists `fs`, which already belongs to `VI_1`"), "{problems}");
    assert!(reading.clone().for_reload().is_err() && reading.for_start().is_err());
}

/// After an upgrade, this number identifies a service in the state file.
#[test]
fn the_number_of_a_service_is_that_of_released_versions() {
    let model = on_fake_host(&file(GOOD)).0.for_start().unwrap();
    let mut service = (*model.takeovers[0].above[0]).clone();
    for (agent, words) in [
        (Agent::Program("/bin/check".into()), "program\0/bin/check\0"),
        (Agent::Systemd("srv.mount".into()), "systemd\0srv.mount\0"),
        (Agent::Ocf { provider: "heartbeat".into(), kind: "Dummy".into() }, "ocf\0heartbeat\0Dummy"),
    ] {
        service.agent = agent;
        assert_eq!(service.number(), stable_hash(format!("fs\0{words}\0device\0/dev/sdb\0").bytes()));
    }
}

const LEASE: &str = "
vrrp_takeover VI_1 {
    lease {
        etcd http://10.0.0.11:2379 http://[2001:db8::1]:2379/
        on_store_loss release
        ttl 10
    }
}
";

fn backup() -> String {
    file(LEASE).replacen("virtual_router_id", "state BACKUP\n    nopreempt\n    virtual_router_id", 1)
}

#[test]
fn lease_settings_reach_the_model() {
    let (reading, problems) = on_fake_host(&backup());
    assert!(problems.contains("`etcd` is not encrypted"), "{problems}");
    assert_eq!(reading.exit_status(), 0, "{problems}");
    let model = reading.for_start().unwrap();
    let lease = model.takeovers[0].lease.as_ref().unwrap();
    let servers = ["10.0.0.11:2379", "[2001:db8::1]:2379"].map(|server| server.parse().unwrap());
    assert_eq!((&lease.servers[..], lease.ttl), (&servers[..], Duration::from_secs(10)));
    let (reading, _) = on_fake_host(&backup().replace("        ttl 10\n", ""));
    assert_eq!(reading.for_start().unwrap().takeovers[0].lease.as_ref().unwrap().ttl, Duration::from_secs(6));
}

#[test]
fn an_etcd_endpoint_may_be_a_host_name_that_does_not_resolve() {
    let text = backup().replace("10.0.0.11", "Etcd-1.invalid.").replace("[2001:db8::1]", "127.0.0.1");
    let (reading, problems) = on_fake_host(&text);
    assert!(problems.contains("`etcd` is not encrypted") && reading.exit_status() == 0, "{problems}");
    let model = reading.for_start().unwrap();
    let lease = model.takeovers[0].lease.as_ref().unwrap();
    let hosts: Vec<_> = lease.hosts.iter().map(|host| (host.name.as_str(), host.port)).collect();
    assert_eq!((&hosts[..], lease.servers.len()), (&[("etcd-1.invalid.", 2379)][..], 1));
    assert_eq!(on_fake_host(&text.replace("Etcd-1.invalid.", "localhost")).1, "");
}

#[test]
fn a_lease_does_not_restrict_preemption() {
    for (lines, preempts) in [
        ("state BACKUP\n    nopreempt\n", false),
        ("state MASTER\n", true),
        ("state BACKUP\n", true),
        ("", true),
    ] {
        let text = file(LEASE).replacen("virtual_router_id", &format!("{lines}    virtual_router_id"), 1);
        let (reading, problems) = on_fake_host(&text);
        assert!(problems.lines().count() == 1 && reading.exit_status() == 0, "{lines}:\n{problems}");
        let model = reading.for_start().unwrap();
        assert_eq!(model.instances[0].preemption != Preemption::Never, preempts, "{lines}");
    }
}

#[test]
fn an_invalid_lease_rejects_start_and_reload() {
    for (right, wrong, message) in [
        (
            "on_store_loss release",
            "",
            "has a `lease` without `on_store_loss`, which selects the behavior while etcd is down: \
             `release`, `keep` or `vrrp`; vrrpd will not start",
        ),
        ("on_store_loss release", "on_store_loss kept", "expected `release`, `keep` or `vrrp`"),
        ("on_store_loss release", "on_store_lost release", "did you mean `on_store_loss`?"),
        ("etcd", "#", "has a `lease` without `etcd`"),
        ("http://10", "https://10", "mixes https:// and http://"),
        ("10.0.0.11", "10.0.0.256", "expected https://HOST:PORT or http://HOST:PORT"),
        ("http://10", "htps://10", "expected https://HOST:PORT"),
        ("10.0.0.11:2379", "store.example", "expected https://HOST:PORT"),
        ("10.0.0.11", "user@store.example", "expected https://HOST:PORT"),
        ("10.0.0.11", "store..example", "expected https://HOST:PORT"),
        ("http://10.0.0.11", "https://store.example", "mixes https:// and http://"),
        ("ttl 10", "ttl 3", "expected 4 to 60"),
        ("ttl 10", "ttl 61", "expected 4 to 60"),
        ("ttl 10", "ca_file /etc/ssl/ca.pem", "with `ca_file`, which requires https://"),
        ("ttl 10", "cert_file /etc/ssl/vrrpd.pem", "with `cert_file` but without `key_file`"),
        ("ttl 10", "user vrrpd", "with `user` but without `password_file`"),
        ("ttl 10", "password_file /key", "with `password_file` but without `user`"),
        ("ttl 10", "user vrrpd\npassword_file hunter2", "`password_file` `...` is unreadable"),
        ("ttl 10", "user vrrpd\npassword_file /gone", "`/gone` is unreadable or contains no password"),
    ] {
        let text = backup().replacen(right, wrong, 1);
        assert_ne!(text, backup(), "{right}");
        let (reading, problems) = on_fake_host(&text);
        assert!(problems.contains(message), "{wrong}:\n{problems}");
        assert!(reading.clone().for_reload().is_err(), "{wrong}:\n{problems}");
        assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(2), "{wrong}:\n{problems}");
    }
    let (reading, problems) = on_fake_host(&backup().replace("ttl 10", "ttl 4"));
    assert!(problems.contains("`ttl` is short") && reading.exit_status() == 0, "{problems}");
}

#[test]
fn a_lease_supports_tls_and_authentication() {
    let more = "ca_file /ca\ncert_file /cert\nkey_file /its_key\nuser vrrpd\npassword_file /key";
    let text = backup().replace("http://", "https://").replace("ttl 10", more);
    let (reading, problems) = on_fake_host(&text);
    assert_eq!((problems.as_str(), reading.exit_status()), ("", 0), "no warning with TLS");
    let model = reading.for_start().unwrap();
    let access = &model.takeovers[0].lease.as_ref().unwrap().access;
    let files = [&access.tls.ca, &access.tls.certificate, &access.tls.key].map(|file| file.as_deref());
    assert_eq!((access.is_encrypted, files), (true, [Some("/ca"), Some("/cert"), Some("/its_key")]));
    let user = access.user.as_ref().unwrap();
    assert_eq!((user.name.as_str(), user.password_file.as_str()), ("vrrpd", "/key"));
    let (_, problems) = on_fake_host(&text.replace("/its_key", "/open_key"));
    assert!(problems.contains("/open_key") && problems.lines().count() == 1, "{problems}");
    let (_, problems) = on_fake_host(&backup().replace("ttl 10", "user vrrpd\npassword_file /key"));
    assert!(problems.contains("an eavesdropper can read the password"), "{problems}");
}

#[test]
fn a_misspelt_or_misplaced_lease_rejects_start_and_reload() {
    let inner = LEASE.split_once("{\n").unwrap().1.rsplit_once('}').unwrap().0;
    let within = backup().replace(LEASE, "");
    let within = |block: &str| within.replacen("nopreempt", &format!("nopreempt\n{block}"), 1);
    for text in [
        backup().replace("vrrp_takeover", "vrrp_takover"),
        backup().replace(LEASE, inner),
        within(inner),
        within(LEASE),
        within("fence node1 {\n}\n"),
    ] {
        let (reading, problems) = on_fake_host(&text);
        assert_eq!(reading.exit_status(), 5, "{text}\n{problems}");
        assert!(reading.clone().for_reload().is_err(), "{text}\n{problems}");
        assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(2), "{text}\n{problems}");
    }
}
