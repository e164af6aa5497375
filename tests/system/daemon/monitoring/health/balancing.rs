//! Faults of virtual servers. The test needs IPVS and runs itself under user-mode Linux, whose one CPU is slow.

mod in_guest {
    use std::fs;

    use tempfile::TempDir;
    use vrrpd_proto::health::Code;

    use super::super::site::{Site, configuration, critical, warning};
    use crate::harness::guest;
    use crate::harness::lab::Lab;
    use crate::harness::namespace::write_sysctl;
    use crate::harness::script::executable;

    const VIRTUAL_SERVER: &str = "10.0.0.100:80/tcp";

    #[test]
    fn faults_of_virtual_servers_are_reported() {
        if !guest::is_inside() {
            return guest::rerun_in_uml();
        }
        let (lab, directory) = (Lab::new(2), TempDir::new().unwrap());
        lab.host(1).namespace().inside(|| write_sysctl("net/ipv4/ip_forward", "1"));
        let check = executable(directory.path(), "check", "[ ! -e \"$0.$1\" ]");
        let real_server = |host: u8| {
            // The default timeout is `delay_loop`, in which a busy guest may not even start the script.
            let check =
                format!("MISC_CHECK {{\nmisc_path \"{} {host}\"\nmisc_timeout 30\n}}", check.display());
            format!("real_server 10.0.0.{host} 80 {{\nnotify_down /bin/false\n{check}\n}}\n")
        };
        let virtual_server = |port: u16, servers: &str| {
            format!(
                "virtual_server 10.0.0.100 {port} {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\ndelay_loop 1\n{servers}}}\n"
            )
        };
        let blocks =
            virtual_server(80, &(real_server(7) + &real_server(8))) + &virtual_server(81, &real_server(9));
        let mut site = Site::start_with(&lab, |number| configuration(number, [&blocks, ""][number - 1], ""));

        let flags = ["check.7", "check.8"].map(|name| directory.path().join(name));
        fs::write(&flags[0], "").unwrap();
        site.assert_reports(1, warning(Code::RealServerDown, "10.0.0.7:80", "MISC_CHECK"));
        site.assert_reports(1, warning(Code::NotifyFailed, "10.0.0.7:80", "exited with status 1"));
        fs::write(&flags[1], "").unwrap();
        site.assert_reports(1, critical(Code::QuorumLost, VIRTUAL_SERVER, "quorum"));
        site.wait_for_verdict(1, "master_failing");
        for flag in flags {
            fs::remove_file(flag).unwrap();
        }
        site.assert_healthy();

        site.command(1, &["server", VIRTUAL_SERVER, "10.0.0.8:80", "drain", "--reason", "new disk"]);
        site.assert_reports(1, warning(Code::RealServerDrained, "10.0.0.8:80", "new disk"));
        site.command(1, &["server", VIRTUAL_SERVER, "10.0.0.8:80", "ready"]);
        site.assert_healthy();

        // Without modprobe, the kernel cannot load another scheduler.
        fs::write("/proc/sys/kernel/modprobe", "/bin/false").unwrap();
        site.reload_with(1, "100 81 {\nlb_algo rr", "100 82 {\nlb_algo sed");
        site.assert_reports(1, warning(Code::IpvsRejected, "10.0.0.100:82/tcp", "Scheduler"));
        site.restore(1);
        site.assert_healthy();
    }
}
