//! The entry point of the `vrrpd` binary.

fn main() -> std::process::ExitCode {
    vrrpd::main(std::env::args_os())
}
