//! The two daemons under comparison. Each has its own pair of hosts, so that their measurements can alternate.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;
use vrrpd_test_support::command::find;
use vrrpd_test_support::keepalived;
use vrrpd_test_support::lan::{Daemon, Host, LIBRARIES, two_hosts};

/// A daemon to benchmark (vrrpd or keepalived), with the test hosts for it and for its peer.
pub(crate) struct Contestant {
    pub(crate) name: &'static str,
    program: PathBuf,
    /// The two test hosts: the first runs the simulated VRRP peer, and the second the daemon under test.
    pub(crate) hosts: [Host; 2],
    pub(crate) directory: TempDir,
}

/// Prepares vrrpd and keepalived, in that order. The process must still be single-threaded.
pub(crate) fn contestants() -> io::Result<[Contestant; 2]> {
    Ok([Contestant::new("vrrpd", vrrpd()?)?, Contestant::new("keepalived", keepalived::path()?)?])
}

/// Returns the vrrpd that the variable `VRRPD` names, or else the one that cargo built for this benchmark.
pub(crate) fn vrrpd() -> io::Result<PathBuf> {
    let name = std::env::var_os("VRRPD").unwrap_or_else(|| env!("CARGO_BIN_EXE_vrrpd").into());
    find(&name).ok_or_else(|| io::Error::other(format!("{} not found; check VRRPD", name.display())))
}

impl Contestant {
    fn new(name: &'static str, program: PathBuf) -> io::Result<Self> {
        Ok(Self { name, program, hosts: two_hosts()?, directory: tempfile::tempdir()? })
    }

    /// Switches to a [`private_copy`] of the program.
    pub(crate) fn use_private_copies(&mut self) -> io::Result<()> {
        self.program = private_copy(&self.program, self.name, self.directory.path())?;
        Ok(())
    }

    /// Starts the daemon to be benchmarked on its test host.
    pub(crate) fn start(&self, configuration: &str) -> io::Result<Daemon<'_>> {
        self.start_at(1, configuration)
    }

    /// Starts the daemon on the host with this index.
    pub(crate) fn start_at(&self, host: u8, configuration: &str) -> io::Result<Daemon<'_>> {
        self.start_in(&self.hosts[usize::from(host)], self.directory.path(), configuration)
    }

    /// Runs a subcommand of vrrpd for `daemon`.
    pub(crate) fn run(&self, daemon: &Daemon<'_>, arguments: &[&str]) -> io::Result<()> {
        crate::run(
            Command::new(&self.program)
                .arg("-r")
                .arg(daemon.vrrp_pid_file())
                .args(arguments)
                .stdout(Stdio::null()),
        )
    }

    /// Starts another daemon of this program, on its own host and with its files in `directory`.
    pub(crate) fn start_in<'a>(
        &self,
        host: &'a Host,
        directory: &Path,
        configuration: &str,
    ) -> io::Result<Daemon<'a>> {
        Daemon::start(host, &self.program, directory, configuration)
    }
}

/// Copies `program` and its libraries into `directory`, so that no other process shares their pages. Returns the copy,
/// which is called `name`.
///
/// The C library stays shared, as it is on any real host.
pub(crate) fn private_copy(program: &Path, name: &str, directory: &Path) -> io::Result<PathBuf> {
    let copy = directory.join(name);
    fs::copy(program, &copy)?;
    let libraries = directory.join(LIBRARIES);
    fs::create_dir(&libraries)?;
    let listed = Command::new("ldd").arg(&copy).output()?.stdout;
    let listed = String::from_utf8_lossy(&listed);
    let files = listed.split_whitespace().map(Path::new).filter(|path| path.is_absolute());
    for file in files.filter(|file| !file.ends_with("libc.so.6")) {
        fs::copy(file, libraries.join(file.file_name().unwrap_or_default()))?;
    }
    // Pages that have not been written back would count as dirty.
    nix::unistd::sync();
    Ok(copy)
}

pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// Builds an Ethernet frame with a VRRPv3 advert. Like keepalived's, its checksum includes the pseudo-header.
pub(crate) fn advert_frame(
    from: &Host,
    vrid: u8,
    priority: u8,
    centiseconds: u16,
    address: std::net::Ipv4Addr,
) -> Vec<u8> {
    let [high, low] = centiseconds.to_be_bytes();
    let (source, group) = (from.address().octets(), [224, 0, 0, 18]);
    let mut message = [&[0x31, vrid, priority, 1, high, low, 0, 0], &address.octets()[..]].concat();
    let sum = checksum(&[&source[..], &group, &[0, 112, 0, 12], &message].concat());
    message[6..8].copy_from_slice(&sum);
    let mut header = [&[0x45, 0xc0, 0, 32, 0, 1, 0, 0, 255, 112, 0, 0][..], &source, &group].concat();
    let sum = checksum(&header);
    header[10..12].copy_from_slice(&sum);
    [&[1, 0, 0x5e, 0, 0, 0x12][..], &from.mac(), &[8, 0], &header, &message].concat()
}

/// Computes the Internet checksum (RFC 1071) of an even number of bytes.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let sum: u32 = bytes.chunks_exact(2).map(|pair| u32::from(pair[0]) << 8 | u32::from(pair[1])).sum();
    let folded = (sum & 0xffff) + (sum >> 16);
    let folded = (folded & 0xffff) + (folded >> 16);
    (!(folded as u16)).to_be_bytes()
}
