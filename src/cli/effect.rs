//! What becomes of each option of keepalived here.

/// How far an option is carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// As keepalived does, or there is nothing that it could concern.
    Full,
    /// Understood; leaving it out changes no packet, no traffic and no role.
    None,
}

/// The effect of the option with this long name.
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
    fn the_help_says_of_each_option_what_becomes_of_it() {
        for arg in Flags::command().get_arguments().filter(|arg| !arg.is_hide_set()) {
            let (long, help) = (arg.get_long().unwrap(), arg.get_help().unwrap().to_string());
            match of(long) {
                Effect::Full => assert!(!help.contains("(refused)"), "{long}: {help}"),
                Effect::None => assert!(help.contains("(no effect"), "{long}: {help}"),
            }
        }
    }
}
