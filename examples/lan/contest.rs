//! vrrpd and keepalived side by side, each on two hosts of its own, so that they can take turns on a busy machine.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::{Daemon, Host, LIBRARIES, two_hosts};

/// A daemon that is judged, with its hosts.
pub(crate) struct Contestant {
    pub(crate) name: &'static str,
    program: OsString,
    first: &'static [&'static str],
    /// Whoever speaks to it, and where it runs.
    pub(crate) hosts: [Host; 2],
    pub(crate) directory: TempDir,
}

/// The vrrpd that `VRRPD` names, or this program as such, and the keepalived that `KEEPALIVED` names or that is on the
/// path; must be called while this process has one thread only.
pub(crate) fn contestants() -> io::Result<[Contestant; 2]> {
    let contestant = |name, program, first| -> io::Result<_> {
        Ok(Contestant { name, program, first, hosts: two_hosts()?, directory: tempfile::tempdir()? })
    };
    Ok([
        match std::env::var_os("VRRPD") {
            Some(vrrpd) => contestant("vrrpd", vrrpd, &[])?,
            None => contestant("vrrpd", std::env::current_exe()?.into(), &["daemon"])?,
        },
        contestant("keepalived", keepalived()?.into(), &[])?,
    ])
}

/// The one that `KEEPALIVED` names, or that is on the path.
pub(crate) fn keepalived() -> io::Result<PathBuf> {
    let named = std::env::var_os("KEEPALIVED").unwrap_or_else(|| "keepalived".into());
    find(&named).ok_or_else(|| io::Error::other("no keepalived to compare with; KEEPALIVED names one"))
}

impl Contestant {
    /// Runs from copies of its file and libraries from now on, whose pages no other process maps: on a quiet host nobody
    /// else needs them. The C library is everybody's.
    pub(crate) fn keep_to_itself(&mut self) -> io::Result<()> {
        let copy = self.directory.path().join(self.name);
        fs::copy(find(&self.program).ok_or(io::ErrorKind::NotFound)?, &copy)?;
        let libraries = self.directory.path().join(LIBRARIES);
        fs::create_dir(&libraries)?;
        let listed = Command::new("ldd").arg(&copy).output()?.stdout;
        let listed = String::from_utf8_lossy(&listed);
        let files = listed.split_whitespace().map(Path::new).filter(|word| word.is_absolute());
        for file in files.filter(|file| !file.ends_with("libc.so.6")) {
            fs::copy(file, libraries.join(file.file_name().unwrap_or_default()))?;
        }
        // Else their pages would count as written.
        nix::unistd::sync();
        self.program = copy.into();
        Ok(())
    }

    pub(crate) fn start(&self, configuration: &str) -> io::Result<Daemon<'_>> {
        self.start_at(1, configuration)
    }

    /// The same on one of the hosts.
    pub(crate) fn start_at(&self, host: u8, configuration: &str) -> io::Result<Daemon<'_>> {
        self.hosts[usize::from(host)].start(&self.program, self.first, self.directory.path(), configuration)
    }
}

/// The file of a program: a path, or a name on `PATH`.
pub(crate) fn find(program: &OsStr) -> Option<PathBuf> {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let places = std::iter::once(PathBuf::new()).chain(std::env::split_paths(&folders));
    places.map(|folder| folder.join(program)).find(|file| file.is_file())
}

pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// VRRPv3 to 224.0.0.18 as a whole frame from `from`, checksum with the pseudo-header as keepalived has it.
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

/// RFC 1071, of an even number of bytes.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let sum: u32 = bytes.chunks_exact(2).map(|pair| u32::from(pair[0]) << 8 | u32::from(pair[1])).sum();
    let folded = (sum & 0xffff) + (sum >> 16);
    let folded = (folded & 0xffff) + (folded >> 16);
    (!(folded as u16)).to_be_bytes()
}
