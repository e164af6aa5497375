//! Imitates a kernel without some feature, through a seccomp filter that fails the relevant system calls.

/// Returns a command prefix that runs a program under a seccomp filter. `rules` lists the calls to reject, as Python
/// tuples of system call, argument values by position, and errno name.
pub(crate) fn lacking(rules: &str) -> [&str; 4] {
    ["python3", "-c", FILTER, rules]
}

/// Seccomp rules that imitate a kernel without `IPV6_FREEBIND` (Linux 4.15) and `IPV6_MULTICAST_ALL` (Linux 4.20).
pub(crate) const OLD_IPV6: &str =
    "[('setsockopt', {1: 41, 2: 78}, 'ENOPROTOOPT'), ('setsockopt', {1: 41, 2: 29}, 'ENOPROTOOPT')]";

/// Seccomp rules that imitate a kernel without nftables by rejecting `NETLINK_NETFILTER` sockets.
pub(crate) const NO_NFTABLES: &str = "[('socket', {0: 16, 2: 12}, 'EPROTONOSUPPORT')]";

/// Seccomp rules that imitate a kernel without seccomp. 22 is `PR_SET_SECCOMP`.
pub(crate) const NO_SECCOMP: &str = "[('seccomp', {}, 'ENOSYS'), ('prctl', {0: 22}, 'EINVAL')]";

/// A seccomp rule that imitates systemd's `SystemCallFilter=@system-service`, which kills a caller of `seccomp`.
pub(crate) const SYSTEM_SERVICE: &str = "[('seccomp', {}, 'KILL')]";

const FILTER: &str = r#"
import ast, ctypes, errno, os, struct, sys
LOAD, EQUAL, ANSWER = 0x20, 0x15, 0x06
numbers = {"x86_64": {"socket": 41, "setsockopt": 54, "prctl": 157, "seccomp": 317}}.get(
    os.uname().machine, {"socket": 198, "setsockopt": 208, "prctl": 167, "seccomp": 277})
steps = []
for call, arguments, error in ast.literal_eval(sys.argv[1]):
    wanted = [(0, numbers[call])] + [(16 + 8 * place, value) for place, value in arguments.items()]
    for at, (offset, value) in enumerate(wanted):
        steps += [(LOAD, 0, 0, offset), (EQUAL, 0, 2 * (len(wanted) - at) - 1, value)]
    steps += [(ANSWER, 0, 0, 0x80000000 if error == "KILL" else 0x50000 | getattr(errno, error))]
steps += [(ANSWER, 0, 0, 0x7fff0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
program = ctypes.create_string_buffer(struct.pack("HxxxxxxP", len(steps), ctypes.addressof(code)))
libc = ctypes.CDLL(None)
assert libc.prctl(38, 1, 0, 0, 0) == 0 and libc.prctl(22, 2, program, 0, 0) == 0
os.execv(sys.argv[2], sys.argv[2:])
"#;
