//! Decides from a keyword's declared syntax whether public messages may quote its arguments.

/// The placeholders that stand for no secret. An argument with any other placeholder is hidden.
const PUBLIC_PLACEHOLDERS: [&[&str]; 5] = [NUMBERS, CHOICES, ADDRESSES, NAMES, FILES];

const NUMBERS: &[&str] = &[
    "32 hexadecimal digits",
    "bytes",
    "code",
    "cpu",
    "down",
    "max",
    "microseconds",
    "milliseconds",
    "n",
    "number",
    "s",
    "seconds",
    "start",
    "up",
];
const CHOICES: &[&str] = &["bool", "flag", "option", "scheduler", "type"];
const ADDRESSES: &[&str] = &["address", "host", "mac", "mask", "port", "prefix", "prefix length", "socket"];
const NAMES: &[&str] = &[
    "bfd_instance",
    "group",
    "in",
    "interface",
    "name",
    "node",
    "out",
    "process",
    "provider",
    "set",
    "table",
    "unit",
    "user",
    "vrrp_instance",
    "vrrp_service",
    "vrrp_sync_group",
];
const FILES: &[&str] = &["directory", "file", "log file", "path"];

/// When public messages may quote the arguments and the block of a keyword.
#[derive(Clone, Copy, Debug)]
pub(super) enum Quoting {
    /// If its usage has only fixed words, ranges and [`PUBLIC_PLACEHOLDERS`].
    ByUsage,
    Allowed,
    Forbidden,
}

impl Quoting {
    /// Whether the arguments of a keyword with this `usage`, such as `<address> [<port>]`, may be quoted.
    pub(super) fn allows(self, usage: &str) -> bool {
        match self {
            Self::ByUsage => usage.split('<').skip(1).all(starts_with_public_placeholder),
            Self::Allowed => true,
            Self::Forbidden => false,
        }
    }
}

/// `text` is the part of a usage that follows a `<`.
fn starts_with_public_placeholder(text: &str) -> bool {
    let Some((placeholder, _)) = text.split_once('>') else { return false };
    is_range(placeholder) || PUBLIC_PLACEHOLDERS.iter().any(|group| group.contains(&placeholder))
}

/// Whether `placeholder` is like `1-255` or `-20..19`.
fn is_range(placeholder: &str) -> bool {
    placeholder.ends_with(|c: char| c.is_ascii_digit())
        && placeholder.chars().all(|c| matches!(c, '0'..='9' | '-' | '.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_unlisted_placeholder_hides_all_arguments() {
        for usage in ["<community>", "<address> [<header>]", "<1-8 characters>", "<...>", "<name"] {
            assert!(!Quoting::ByUsage.allows(usage), "{usage}");
        }
        for usage in ["", "MASTER|BACKUP", "<-253..253> [reverse]", "{ <address> [dev <interface>] ... }"] {
            assert!(Quoting::ByUsage.allows(usage), "{usage}");
        }
    }
}
