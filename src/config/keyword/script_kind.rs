//! The purposes for which a keyword takes a command line.

/// When the daemon runs the command that follows a keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptKind {
    /// A health check, which runs periodically.
    Check,
    /// A notify script of an instance or sync group, to which `notify_wait` applies.
    StateChange,
    /// A notify script for an instance or sync group that is stopped or deleted.
    Stop,
    /// A notify script of a real or virtual server. These always wait for each other.
    Server,
    /// A script of `global_defs` that runs at startup or shutdown, or reads a FIFO.
    Global,
    /// `notify_alert` and `notify_drain`, which keepalived does not have.
    Extension,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keyword::declarations;

    #[test]
    fn a_keyword_has_a_kind_exactly_if_its_usage_starts_with_a_command() {
        for row in declarations() {
            let (name, usage) = (row.listed().name, row.listed().usage);
            let takes_command = usage.starts_with("<script>") || usage.starts_with("<command>");
            assert_eq!(row.script().is_some(), takes_command, "{name} {usage}");
            assert_eq!(ScriptKind::of(name), row.script(), "{name} has the same kind in every block");
        }
    }
}
