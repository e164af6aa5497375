//! Detects whether the kernel has nftables loaded.

use std::fs;
use std::path::Path;

const MODULE: &str = "nf_tables";

/// Whether nftables tables may exist. Querying the kernel for a table would load the module, which takes 0.1
/// s and is unwanted on hosts that do not use nftables.
pub(crate) fn may_have_tables() -> bool {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let built_in = Path::new("/lib/modules").join(release.trim()).join("modules.builtin");
    let lists = [fs::read_to_string("/proc/modules"), fs::read_to_string(built_in)];
    match lists {
        [Ok(loaded), Ok(built_in)] => is_listed(&loaded, &built_in),
        // The module lists cannot be read.
        _ => true,
    }
}

/// Whether the module is listed in `loaded` (the text of `/proc/modules`) or in `built_in` (that of
/// `modules.builtin`).
fn is_listed(loaded: &str, built_in: &str) -> bool {
    let name = |path: &str| path.rsplit('/').next().and_then(|file| file.split('.').next()) == Some(MODULE);
    loaded.lines().any(|line| line.split(' ').next() == Some(MODULE)) || built_in.lines().any(name)
}

#[cfg(test)]
mod tests {
    use super::is_listed;

    #[test]
    fn a_module_is_there_when_it_is_loaded_or_built_in() {
        let other = "nf_tables_set 16384 0 - Live 0x0\nveth 40960 0 - Live 0x0\n";
        let built_in = "kernel/net/unix/unix.ko\nkernel/net/netfilter/nf_tables_core.ko\n";
        assert!(!is_listed(other, built_in));
        assert!(is_listed(&format!("{other}nf_tables 319488 0 - Live 0x0\n"), built_in));
        assert!(is_listed(other, &format!("{built_in}kernel/net/netfilter/nf_tables.ko\n")));
    }
}
