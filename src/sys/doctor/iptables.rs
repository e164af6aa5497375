//! Reads the policies of the `filter` table of iptables-legacy and ip6tables-legacy, through their socket options.

use std::{fs, io};

use socket2::{Domain, Socket, Type};
use vrrpd_doctor::{Hook, LegacyChain};
use vrrpd_model::units::Family;

use crate::kernel::sys::get_option;

const TABLE: &str = "filter";
/// `IPT_SO_GET_INFO` and `IPT_SO_GET_ENTRIES`, which have the same values for IPv6.
const GET_INFO: i32 = 64;
const GET_ENTRIES: i32 = 65;

/// The layout of `struct ipt_getinfo`. It begins with the table's name, and has two offsets into the entries for each
/// hook: that of the chain's first rule, and that of its policy.
const NAME_LEN: usize = 32;
const FIRST_RULES: usize = 36;
const POLICIES: usize = 56;
const ENTRIES_SIZE: usize = 80;
const INFO_LEN: usize = 84;
/// Offset of the entries in `struct ipt_get_entries`, after the table's name and their size.
const ENTRIES: usize = (NAME_LEN + size_of::<u32>()).next_multiple_of(align_of::<u64>());
/// Offset of the verdict in `struct xt_standard_target`.
const VERDICT: usize = 32;
/// A verdict is stored as its complement.
const DROP: u32 = !libc::NF_DROP.cast_unsigned();

/// The `filter` table of one family, as the kernel returns it.
pub(super) struct FilterTable {
    family: Family,
    info: [u8; INFO_LEN],
    /// The `struct ipt_get_entries`.
    rules: Vec<u8>,
}

impl FilterTable {
    /// Reads the table. Returns `None` if it does not exist, because asking for it would create it.
    pub(super) fn read(family: Family) -> io::Result<Option<Self>> {
        let (names, domain, level) = match family {
            Family::V4 => ("ip_tables_names", Domain::IPV4, libc::IPPROTO_IP),
            Family::V6 => ("ip6_tables_names", Domain::IPV6, libc::IPPROTO_IPV6),
        };
        match fs::read_to_string(format!("/proc/thread-self/net/{names}")) {
            Ok(names) if names.lines().any(|name| name == TABLE) => {}
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => return Ok(None),
        }
        let socket = Socket::new(domain, Type::DGRAM, None)?;
        let mut info = [0; INFO_LEN];
        info[..TABLE.len()].copy_from_slice(TABLE.as_bytes());
        get_option(&socket, level, GET_INFO, &mut info)?;

        let size = word(&info, ENTRIES_SIZE).unwrap_or(0);
        let mut rules = [&info[..NAME_LEN], &size.to_ne_bytes()].concat();
        rules.resize(ENTRIES + size as usize, 0);
        get_option(&socket, level, GET_ENTRIES, &mut rules)?;
        Ok(Some(Self { family, info, rules }))
    }

    /// Returns the `INPUT` and `OUTPUT` chains.
    pub(super) fn chains(&self) -> impl Iterator<Item = LegacyChain> {
        let hooks = [(Hook::Input, libc::NF_INET_LOCAL_IN), (Hook::Output, libc::NF_INET_LOCAL_OUT)];
        hooks.into_iter().filter_map(|(hook, number)| self.chain(hook, number as usize))
    }

    /// Whether `text` occurs in the table, as the name of each user-defined chain does.
    pub(super) fn mentions(&self, text: &str) -> bool {
        memchr::memmem::find(&self.rules, text.as_bytes()).is_some()
    }

    fn chain(&self, hook: Hook, number: usize) -> Option<LegacyChain> {
        let offset = |array| word(&self.info, array + number * size_of::<u32>());
        let (first_rule, policy) = (offset(FIRST_RULES)?, offset(POLICIES)?);
        let entry = self.rules.get(ENTRIES + policy as usize..)?;
        // The position of `target_offset` in `struct ipt_entry` and `struct ip6t_entry`.
        let field = if self.family == Family::V4 { 88 } else { 140 };
        let target = usize::from(u16::from_ne_bytes(*entry.get(field..)?.first_chunk()?));
        let drops = word(entry, target + VERDICT)? == DROP;
        Some(LegacyChain { family: self.family, hook, drops, has_rules: first_rule != policy })
    }
}

fn word(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(*bytes.get(offset..)?.first_chunk()?))
}
