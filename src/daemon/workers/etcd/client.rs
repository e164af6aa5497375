//! An authenticated etcd session: logs in whenever etcd asks for a token, and repeats the request.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::etcd::login::{self, Login};
use vrrpd_proto::takeover::lease::etcd::{self, Reply, Subject};
use vrrpd_proto::takeover::lease::{Query, Response};
use vrrpd_sys::kernel;

use super::secrets::{Credentials, PasswordError};
use super::transport::Transport;
use crate::daemon::ipc::etcd::{FromClient, Request};

/// Minimum time between rejected logins. Each costs etcd about 100 ms of CPU time.
const LOGIN_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Why the client could not log in.
#[derive(Clone, Debug, thiserror::Error)]
enum LoginError {
    #[error("etcd requires a login: set `user` and `password_file` in the `lease` block")]
    NoCredentials,
    #[error("etcd rejected the login of user {name} with the password in {path}: {reason}")]
    Rejected { name: String, path: String, reason: String },
    #[error(transparent)]
    Password(PasswordError),
}

impl From<LoginError> for etcd::Error {
    fn from(error: LoginError) -> Self {
        Self::Transport(Box::new(error))
    }
}

/// The authenticated etcd session of one etcd client process.
pub(super) struct Client {
    transport: Transport,
    credentials: Option<Credentials>,
    /// The etcd passwords to try in turn: the one in the password file, and the one that etcd last accepted. A rejected
    /// password moves to the back of the queue.
    passwords: VecDeque<String>,
    token: Option<String>,
    /// When and why etcd rejected the latest login.
    rejection: Option<(Instant, LoginError)>,
    reports: Vec<FromClient>,
}

impl Client {
    pub(super) fn new(
        transport: Transport,
        credentials: Option<Credentials>,
        previous_password: Option<String>,
    ) -> Self {
        let from_file = credentials.as_ref().and_then(|credentials| credentials.password.clone().ok());
        let previous = previous_password.filter(|previous| Some(previous) != from_file.as_ref());
        let passwords = from_file.into_iter().chain(previous).collect();
        Self { transport, credentials, passwords, token: None, rejection: None, reports: Vec::new() }
    }

    /// Runs an etcd query. Returns its result, with the fencing token if this node holds the lease.
    pub(super) fn run(&mut self, request: &Request) -> (Response, Option<u64>) {
        let query = &request.query;
        let is_renewal = matches!(query.query, Query::Renew(_));
        self.transport.begin(&query.etcd, &request.addresses, request.cluster, query.timeouts, is_renewal);
        let EtcdQuery { takeover, etcd: store, node, .. } = query;
        let subject = Subject { takeover, node, ttl: store.ttl, fence_name: query.fencing_name.as_deref() };
        let outcome = etcd::run(query.query, subject, &mut |path, body| self.post(path, &body));
        if request.cluster.is_none() {
            self.reports.extend(self.transport.cluster().map(FromClient::Cluster));
        }
        if let Some(member) = self.transport.last_member()
            && request.last_member != Some(member)
            && !matches!(outcome.0, Response::Failed(_))
        {
            self.reports.push(FromClient::Member(member));
        }
        if let Some(error) = self.transport.tls_mismatch() {
            self.reports.push(FromClient::Warning(format!("Using the previous etcd TLS files: {error}")));
        }
        outcome
    }

    /// Whether the TLS files are valid, but only their previous content works with etcd.
    pub(super) fn has_tls_mismatch(&self) -> bool {
        self.transport.tls_mismatch().is_some()
    }

    /// Whether the TLS certificates or the etcd password were rejected, so that rereading their files may help.
    pub(super) fn is_rejected(&self) -> bool {
        self.rejection.is_some() || self.transport.has_tls_error()
    }

    /// Whether the client is logged in with a password that is no longer in the password file.
    pub(super) fn uses_previous_password(&self) -> bool {
        let from_file = self.credentials.as_ref().and_then(|credentials| credentials.password.as_ref().ok());
        self.token.is_some() && self.passwords.front() != from_file
    }

    /// Whether the password file could not be read.
    pub(super) fn is_password_missing(&self) -> bool {
        self.credentials.as_ref().is_some_and(|credentials| credentials.password.is_err())
    }

    /// Whether a host name lookup is in progress.
    pub(super) fn is_resolving(&self) -> bool {
        self.transport.is_resolving()
    }

    /// Takes the pending messages for the VRRP process, such as resolved addresses and warnings.
    pub(super) fn take_reports(&mut self) -> Vec<FromClient> {
        self.reports.drain(..).chain(self.transport.take_reports()).collect()
    }

    fn post(&mut self, path: &str, body: &str) -> Result<Reply, etcd::Error> {
        let reply = self.transport.post(path, body, self.token.as_deref())?;
        if !login::is_needed(&reply) {
            return Ok(reply);
        }
        self.log_in()?;
        self.transport.post(path, body, self.token.as_deref())
    }

    fn log_in(&mut self) -> Result<(), etcd::Error> {
        self.token = None;
        let Some(Credentials { user, password: from_file }) = &self.credentials else {
            return Err(LoginError::NoCredentials.into());
        };
        let is_recent = |(at, _): &&(Instant, LoginError)| kernel::now().since(*at) < LOGIN_RETRY_INTERVAL;
        if let Some((_, error)) = self.rejection.as_ref().filter(is_recent) {
            return Err(error.clone().into());
        }
        let (name, path) = (&user.name, &user.password_file);
        let mut reason = String::new();
        for _ in 0..self.passwords.len() {
            let password = &self.passwords[0];
            match login::log_in(name, password, |path, body| self.transport.post(path, body, None))? {
                Login::Rejected(message) => {
                    reason = message;
                    self.passwords.rotate_left(1);
                    continue;
                }
                Login::NotNeeded => {}
                Login::Accepted(token) => {
                    self.token = Some(token);
                    self.reports.push(match from_file {
                        Ok(current) if current == password => FromClient::LoggedIn(password.clone()),
                        Ok(_) => FromClient::Warning(format!(
                            "etcd rejected the login of user {name} with the password in {path}; using the previous password"
                        )),
                        Err(error) => FromClient::Warning(format!("Using the previous etcd password: {error}")),
                    });
                }
            }
            self.rejection = None;
            return Ok(());
        }
        let error = match from_file {
            Ok(_) => LoginError::Rejected { name: name.clone(), path: path.clone(), reason },
            Err(error) => LoginError::Password(error.clone()),
        };
        self.rejection = Some((kernel::now(), error.clone()));
        Err(error.into())
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::sync::{Arc, Mutex};

    use vrrpd_model::config::StoreUser;

    use super::super::transport::tests::{HEADER, serve, transport};
    use super::*;

    const KEEPALIVE: &str = "/v3/lease/keepalive";

    /// Starts a mock etcd. Its token is the current password, so changing the password invalidates the token.
    fn etcd(password: &'static str) -> (SocketAddr, Arc<Mutex<&'static str>>) {
        let shared = Arc::new(Mutex::new(password));
        let password = shared.clone();
        let address = serve(move |request| {
            let password = *password.lock().unwrap();
            if request.contains(&format!(r#""password":"{password}""#)) {
                (200, format!(r#"{{"header":{{"cluster_id":"1"}},"token":"{password}"}}"#))
            } else if request.contains(login::PATH) {
                (400, r#"{"code":3,"message":"etcdserver: authentication failed"}"#.to_owned())
            } else if request.contains(&format!("Authorization: {password}\r\n")) {
                (200, HEADER.to_owned())
            } else {
                (401, r#"{"error":{"code":16,"message":"etcdserver: invalid auth token"}}"#.to_owned())
            }
        });
        (address, shared)
    }

    fn client(server: SocketAddr, from_file: Result<&str, &str>, previous: Option<&str>) -> Client {
        let user = StoreUser { name: "vrrpd".to_owned(), password_file: "/password".to_owned() };
        let password =
            from_file.map(str::to_owned).map_err(|path| PasswordError::NotText { path: path.to_owned() });
        Client::new(transport(&[server]), Some(Credentials { user, password }), previous.map(str::to_owned))
    }

    #[test]
    fn the_previous_password_is_used_until_etcd_accepts_the_one_in_the_file() {
        let (server, password) = etcd("old");
        assert_eq!(client(server, Err("no file"), Some("old")).post(KEEPALIVE, "{}").unwrap().0, 200);
        let mut client = client(server, Ok("new"), Some("old"));
        assert_eq!(client.post(KEEPALIVE, "{}").unwrap().0, 200);
        assert!(
            matches!(&client.take_reports()[..], [FromClient::Warning(text)] if text.contains("/password"))
        );
        assert!(client.uses_previous_password());
        *password.lock().unwrap() = "new";
        assert_eq!(client.post(KEEPALIVE, "{}").unwrap().0, 200);
        assert!(matches!(&client.take_reports()[..], [FromClient::LoggedIn(password)] if password == "new"));
        assert!(!client.uses_previous_password());
    }

    #[test]
    fn a_rejected_login_names_its_cause_and_is_retried_after_a_pause() {
        let (server, password) = etcd("old");
        let mut client = client(server, Ok("new"), None);
        let error = client.post(KEEPALIVE, "{}").unwrap_err().to_string();
        assert!(
            error.contains("user vrrpd") && error.contains("/password") && client.is_rejected(),
            "{error}"
        );
        *password.lock().unwrap() = "new";
        client.rejection.as_mut().unwrap().0 = kernel::now() + Duration::from_secs(60);
        assert_eq!(client.post(KEEPALIVE, "{}").unwrap_err().to_string(), error);
        client.rejection.as_mut().unwrap().0 = kernel::now() - LOGIN_RETRY_INTERVAL;
        assert!(client.post(KEEPALIVE, "{}").is_ok() && !client.is_rejected());

        let error =
            Client::new(transport(&[server]), None, None).post(KEEPALIVE, "{}").unwrap_err().to_string();
        assert!(error.contains("set `user` and `password_file`"), "{error}");
    }

    #[test]
    fn an_unavailable_etcd_is_not_a_rejected_login() {
        let mut client = client(serve(|_| (503, "{}".to_owned())), Ok("new"), None);
        assert!(client.post(KEEPALIVE, "{}").is_err() && !client.is_rejected());
    }
}
