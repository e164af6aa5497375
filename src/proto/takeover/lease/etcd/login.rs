//! Authentication with etcd: a user name and a password are exchanged for a token, which accompanies every request.

use serde_json::json;

use super::api::Reply;
use super::error::{self, Error, Kind, Result};

/// The URL path of etcd's login request.
pub const PATH: &str = "/v3/auth/authenticate";

/// The result of a login to which etcd responded.
#[derive(Debug, PartialEq, Eq)]
pub enum Login {
    /// The authentication token for further etcd requests.
    Accepted(String),
    /// Authentication is disabled, so requests must carry no token.
    NotNeeded,
    /// etcd's reason for rejecting the login.
    Rejected(String),
}

/// Whether etcd rejected a request because it needs a new authentication token.
pub fn is_needed((_, body): &Reply) -> bool {
    error::kind(body) == Some(Kind::LoginRequired)
}

/// Logs in to etcd, using `post` to send the HTTP request.
///
/// # Errors
/// etcd did not respond.
pub fn log_in(name: &str, password: &str, post: impl FnOnce(&str, &str) -> Result<Reply>) -> Result<Login> {
    let (status, body) = post(PATH, &json!({"name": name, "password": password}).to_string())?;
    if error::kind(&body) == Some(Kind::AuthDisabled) {
        return Ok(Login::NotNeeded);
    }
    // The token becomes an HTTP header, so it must not contain line breaks.
    let is_valid = |token: &&str| status == 200 && token.bytes().all(|byte| byte.is_ascii_graphic());
    Ok(match body["token"].as_str().filter(is_valid) {
        Some(token) => Login::Accepted(token.to_owned()),
        None => Login::Rejected(Error::from_response(status, &body).to_string()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_yields_a_token_or_the_reason_for_its_rejection() {
        let rejected = |reason: &str| Login::Rejected(reason.to_owned());
        for (status, body, expected) in [
            (200, json!({"token": "YMHP.16"}), Login::Accepted("YMHP.16".to_owned())),
            (200, json!({"token": "a\r\nb: c"}), rejected("HTTP status 200")),
            (400, json!({"error": "authentication failed"}), rejected("authentication failed")),
            (412, json!({"error": "etcdserver: authentication is not enabled"}), Login::NotNeeded),
        ] {
            let login = log_in("vrrpd", "a \"word\"", |path, request| {
                assert_eq!(path, "/v3/auth/authenticate");
                assert_eq!(request, r#"{"name":"vrrpd","password":"a \"word\""}"#);
                Ok((status, body))
            });
            assert_eq!(login.unwrap(), expected);
        }
    }
}
