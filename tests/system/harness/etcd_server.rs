//! A single etcd member on node 3 of the test network, with the administrative requests that tests need.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use crate::harness::downloads;
use crate::harness::lab::Lab;
use crate::harness::node::Host;

pub(crate) const URL: &str = "http://10.0.0.3:2379";
/// The etcd key of the lease, `/vrrpd/web/holder`, in base64.
pub(crate) const HOLDER_KEY: &str = "L3ZycnBkL3dlYi9ob2xkZXI=";
const TIMEOUT: Duration = Duration::from_secs(90);

/// Returns the etcd on `PATH`.
pub(crate) fn installed() -> PathBuf {
    "etcd".into()
}

/// Returns the etcd of a Debian suite, which `tests/setup/etcd.sh` has downloaded.
pub(crate) fn from_debian(suite: &str) -> PathBuf {
    downloads::path(&format!("etcd-{suite}/etcd"))
}

/// A running etcd, which is killed when dropped.
pub(crate) struct Etcd {
    process: Child,
    host: Host,
    has_auth: Cell<bool>,
    _data: TempDir,
}

impl Etcd {
    /// Starts `binary` and waits until it serves [`URL`]. `options` may override the defaults.
    pub(crate) fn start(lab: &Lab, binary: &Path, options: &[&str]) -> Self {
        let data = sandbox::directory();
        let mut command = Command::new(binary);
        command.args(["--listen-client-urls", URL, "--advertise-client-urls", URL, "--bcrypt-cost", "4"]);
        command.arg("--data-dir").arg(data.path().join("data")).args(options);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let host = lab.host(3);
        let process = host.namespace().inside(move || command.spawn()).expect("etcd is installed");
        lab.wait(TIMEOUT, "etcd is healthy", || {
            host.output(&format!("curl --silent --max-time 5 {URL}/health")).contains("true")
        });
        Self { process, host, has_auth: Cell::new(false), _data: data }
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.process.id().cast_signed()), signal).unwrap();
    }

    /// Sends a request to etcd as its user `root` and returns the response. The request must succeed.
    pub(crate) fn post(&self, path: &str, body: &Value) -> Value {
        let mut header = String::new();
        if self.has_auth.get() {
            let login = self.curl("auth/authenticate", &json!({"name": "root", "password": "root"}), "");
            header = format!("--header Authorization:{}", login["token"].as_str().unwrap());
        }
        self.curl(path, body, &header)
    }

    fn curl(&self, path: &str, body: &Value, options: &str) -> Value {
        let text =
            self.host.output(&format!("curl --silent --max-time 30 {options} --data {body} {URL}/v3/{path}"));
        assert!(text.contains("cluster_id"), "{path}: {text}");
        serde_json::from_str(&text).unwrap()
    }

    /// Enables etcd authentication, with a user `vrrpd` that may access only [`HOLDER_KEY`].
    pub(crate) fn enable_auth(&self, password: &str) {
        for (name, password) in [("root", "root"), ("vrrpd", password)] {
            self.post("auth/user/add", &json!({"name": name, "password": password}));
            self.post("auth/role/add", &json!({"name": name}));
            self.post("auth/user/grant", &json!({"user": name, "role": name}));
        }
        self.permit("READWRITE");
        self.post("auth/enable", &json!({}));
        self.has_auth.set(true);
    }

    /// Sets the access that the etcd role `vrrpd` has to [`HOLDER_KEY`].
    pub(crate) fn permit(&self, permission: &str) {
        self.post(
            "auth/role/grant",
            &json!({"name": "vrrpd", "perm": {"permType": permission, "key": HOLDER_KEY}}),
        );
    }

    /// Returns the lease ID and the creation revision of [`HOLDER_KEY`].
    pub(crate) fn lease(&self) -> Option<(String, String)> {
        let reply = self.post("kv/range", &json!({"key": HOLDER_KEY}));
        let field = |name| Some(reply["kvs"][0][name].as_str()?.to_owned());
        field("lease").zip(field("create_revision"))
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        let _already_exited = self.process.kill().and_then(|()| self.process.wait());
    }
}
