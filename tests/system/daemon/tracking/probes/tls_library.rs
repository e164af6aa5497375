//! When and how the daemon initializes OpenSSL.

use std::fs::{self, File};
use std::net::IpAddr;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use tempfile::NamedTempFile;

use super::servers::{Fault, Servers, Service};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};

/// A configuration that makes OpenSSL 3 and later unusable: it activates only a provider that does not exist.
const FOREIGN_CONFIGURATION: &str = "config_diagnostics = 1\nopenssl_conf = init\n[init]\nproviders = providers\n\
                                     [providers]\nabsent = absent\n[absent]\nactivate = 1\n";
/// The OID of SHA-256. OpenSSL 3 and later copy it to the heap when they set up their algorithms.
const ALGORITHM_NAME: &str = "2.16.840.1.101.3.4.2.1";

/// Whether the process has [`ALGORITHM_NAME`] in memory that it has allocated.
fn has_initialized_openssl(pid: Pid) -> bool {
    // The process may have exited.
    let (Ok(maps), Ok(memory)) =
        (fs::read_to_string(format!("/proc/{pid}/maps")), File::open(format!("/proc/{pid}/mem")))
    else {
        return false;
    };
    maps.lines().filter(|line| line.contains(" rw-p ") && !line.contains('/')).any(|line| {
        let mut bounds = line.split(['-', ' ']).map(|bound| u64::from_str_radix(bound, 16).unwrap());
        let (start, end) = (bounds.next().unwrap(), bounds.next().unwrap());
        let mut bytes = vec![0; usize::try_from(end - start).unwrap()];
        memory.read_exact_at(&mut bytes, start).is_ok()
            && String::from_utf8_lossy(&bytes).contains(ALGORITHM_NAME)
    })
}

/// The vendored OpenSSL must also ignore the configuration of the host's library.
#[test]
fn only_a_tls_check_initializes_openssl() {
    fails_in_keepalived("only_a_tls_check_initializes_openssl", || {
        let lab = Lab::new(2);
        let mut servers = Servers::new(lab.host(2), Service::Https);
        servers.add(IpAddr::from([10, 0, 0, 7]), Fault::Refuses);
        let file = NamedTempFile::new().unwrap();
        fs::write(&file, if cfg!(feature = "vendored") { FOREIGN_CONFIGURATION } else { "" }).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
        let configuration = |name: &str, probe: &str| {
            format!(
                "vrrp_script {name} {{\nprobe {probe}\ninterval 1\ninit_fail\n}}\nvrrp_instance web {{\ninterface eth0\n\
                 virtual_router_id 51\nvirtual_ipaddress {{\n10.0.0.100/24\n}}\ntrack_script {{\n{name}\n}}\n}}\n"
            )
        };
        let wrapper = ["env", &format!("OPENSSL_CONF={}", file.path().display())];
        let node = lab.host(1).start_wrapped(
            &wrapper,
            Program::Subject,
            &configuration("plain", "tcp 10.0.0.7:443"),
        );
        let initialized = || {
            let processes = node.host().namespace().processes();
            processes.into_iter().filter(|pid| has_initialized_openssl(*pid)).count()
        };
        node.wait_for_log("VRRP_Script(plain) succeeded");
        assert_eq!(initialized(), 0);
        node.write_configuration(&configuration("secure", "https://10.0.0.7/"));
        node.signal(Signal::SIGHUP);
        node.wait_for_log("VRRP_Script(secure) succeeded");
        assert_eq!(initialized(), 1);
    });
}

#[test]
fn a_verifying_probe_keeps_the_minimum_tls_version_of_the_host() {
    // The vendored OpenSSL reads no configuration.
    let with_tls_1_3 = if cfg!(feature = "vendored") { "succeeded" } else { "failed" };
    for (minimum, result) in [("TLSv1.2", "succeeded"), ("TLSv1.3", with_tls_1_3)] {
        let lab = Lab::new(2);
        let mut servers = Servers::new(lab.host(2), Service::Https);
        servers.add(IpAddr::from([10, 0, 0, 7]), Fault::Wrong);
        servers.set_broken(true);
        servers.wait_until_listening();

        let file = NamedTempFile::new().unwrap();
        let sections =
            "openssl_conf = init\n[init]\nssl_conf = ssl\n[ssl]\nsystem_default = policy\n[policy]";
        fs::write(&file, format!("{sections}\nMinProtocol = {minimum}\n")).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
        let configuration = format!(
            "vrrp_script site {{\nprobe https://10.0.0.7/ host a.example ca_file {}\ninterval 10\n}}\n{}",
            servers.other_certificate().display(),
            Protocol::V3.configuration(1, HIGH, &["track_script {\nsite\n}"])
        );
        let wrapper = ["env", &format!("OPENSSL_CONF={}", file.path().display())];
        let node = lab.host(1).start_wrapped(&wrapper, Program::Vrrpd, &configuration);
        node.wait_for_log(&format!("VRRP_Script(site) {result}"));
    }
}
