//! Helpers for running external programs, and for the `main` of an example or a benchmark.

use std::ffi::OsStr;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};

/// Runs a program and returns its standard output. Panics if the program fails.
pub fn run(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output();
    let output = output.unwrap_or_else(|error| panic!("cannot run {program}: {error}"));
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{program} {}: {stderr}", arguments.join(" "));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Runs `ip` in the network namespace of the calling thread and returns its output. Panics if `ip` fails.
pub fn ip(arguments: &str) -> String {
    run("ip", &arguments.split_whitespace().collect::<Vec<_>>())
}

/// Runs one `ip` command per line in a single process, in the network namespace of the calling thread.
pub fn ip_batch(lines: &str) -> io::Result<()> {
    let mut ip = Command::new("ip").args(["-batch", "-"]).stdin(Stdio::piped()).spawn()?;
    let written = writeln!(ip.stdin.take().expect("the input is a pipe"), "{lines}");
    if ip.wait()?.success() { written } else { Err(io::Error::other(format!("ip failed in: {lines}"))) }
}

/// Resolves `program`, which is a path or a name in `PATH`.
pub fn find(program: impl AsRef<OsStr>) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::iter::once(PathBuf::new()).chain(std::env::split_paths(&path));
    directories.map(|directory| directory.join(program.as_ref())).find(|file| file.is_file())
}

/// Prints a line to standard output. Unlike `println!`, it returns an error if the output is closed.
pub fn print_line(line: &str) -> io::Result<()> {
    writeln!(io::stdout(), "{line}")
}

/// Converts the result of the program `name` to its exit status, and prints the error if there is one.
pub fn exit_code(name: &str, result: io::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _closed = writeln!(io::stderr(), "{name}: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a benchmark with its command-line arguments, without the `--bench` that `cargo bench` adds.
///
/// Does nothing if `--bench` is absent, which is how `cargo test --all-targets` starts a benchmark.
pub fn bench_main(name: &str, benchmark: impl FnOnce(&[&str]) -> io::Result<()>) -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (flags, arguments): (Vec<&str>, Vec<&str>) =
        arguments.iter().map(String::as_str).partition(|argument| *argument == "--bench");
    if flags.is_empty() { ExitCode::SUCCESS } else { exit_code(name, benchmark(&arguments)) }
}
