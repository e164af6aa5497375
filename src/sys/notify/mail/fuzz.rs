//! The entry point for `tests/fuzz`.

use std::time::Duration;

use super::envelope::Mail;
use super::relay::Timeouts;
use super::send::transact;

/// Sends a mail to a server whose replies are `replies`. Returns the result, and the recipients of the next attempt.
pub async fn send_mail(recipients: Vec<String>, replies: &[u8]) -> (Result<(), String>, Vec<String>) {
    let mut mail = Mail { helo: String::new(), sender: String::new(), recipients, text: String::new() };
    let stream = tokio::io::join(replies, tokio::io::sink());
    let result = transact(stream, Timeouts::new(Duration::MAX), &mut mail, || {}).await;
    (result.map_err(|error| error.to_string()), mail.recipients)
}
