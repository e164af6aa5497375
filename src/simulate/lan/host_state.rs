//! The run state of a simulated host.

/// The run state of a simulated host and its daemon.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HostState {
    /// The host is powered off and holds no addresses.
    #[default]
    Off,
    Running,
    /// The daemon is paused, as by SIGSTOP, while the kernel and the clock continue.
    Paused,
    /// The whole machine is suspended, and its monotonic clock has stopped.
    Suspended,
    /// The VRRP process is dead, and its addresses are still in the kernel.
    WorkerDead,
    /// The daemon has stopped in an orderly way.
    Stopped,
}
