//! Lists keepalived's options that vrrpd accepts without implementing them.

/// Whether a command line option is implemented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// The option works as in keepalived, or concerns something that vrrpd does not have.
    Full,
    /// The option is accepted and ignored. That affects no packets, traffic or elections.
    None,
}

/// Returns whether the command line option with this long name is implemented or ignored.
pub(super) fn of(long: &str) -> Effect {
    match long {
        "address-monitoring" | "core-dump" | "core-dump-pattern" | "config-fd" | "ignore-sigint" => {
            Effect::None
        }
        _ => Effect::Full,
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::flags::Flags;

    #[test]
    fn the_help_marks_options_without_effect() {
        for arg in Flags::command().get_arguments().filter(|arg| !arg.is_hide_set()) {
            let (long, help) = (arg.get_long().unwrap(), arg.get_help().unwrap().to_string());
            match of(long) {
                Effect::Full => assert!(!help.contains("(refused)"), "{long}: {help}"),
                Effect::None => assert!(help.contains("(no effect"), "{long}: {help}"),
            }
        }
    }
}
