//! A description that has a public form, and a full form with script output and URL queries.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::secret::Secret;
use super::unmarked::{OUTPUT_HIDDEN, without_secrets};
use super::visible::visible_within;

/// A description that may quote secrets. `Display`, `Debug`, `Deref` and JSON give its public form, and
/// [`Self::reveal`] gives its full form. Clones share the text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Redacted {
    public: Arc<str>,
    /// `None` if the description has no secrets.
    full: Option<Secret>,
}

impl Redacted {
    /// Creates a description from its two forms.
    pub fn new(public: &str, full: &str) -> Self {
        let full = if full == public { None } else { Some(Secret::new(full)) };
        Self { public: public.into(), full }
    }

    /// Returns the text with its secrets, for the log, a dump or a privileged client.
    pub fn reveal(&self) -> &str {
        self.full.as_ref().map_or(&self.public, Secret::reveal)
    }

    /// Returns the full form, if the description has secrets.
    pub fn full(&self) -> Option<Secret> {
        self.full.clone()
    }

    /// Restores the result of [`Self::full`], which a private JSON file stores in a field of its own.
    ///
    /// `is_redacted` is whether the file marks this text as the public form. Releases up to 0.9.0 stored the full form
    /// in its place, so unmarked text is searched for secrets.
    #[must_use]
    pub fn restore(self, full: Option<Secret>, is_redacted: bool) -> Self {
        if is_redacted || full.is_some() {
            return Self { public: self.public, full };
        }
        Self::new(&without_secrets(&self.public), &self.public)
    }

    /// Returns the size of both forms in bytes.
    pub fn size(&self) -> usize {
        self.public.len() + self.full.as_ref().map_or(0, |full| full.reveal().len())
    }

    /// Rewrites both forms in the same way, for example to put them into a sentence.
    #[must_use]
    pub fn map(&self, rewrite: impl Fn(&str) -> String) -> Self {
        let public = rewrite(&self.public);
        match &self.full {
            Some(full) => Self::new(&public, &rewrite(full.reveal())),
            None => public.into(),
        }
    }

    /// Escapes and shortens both forms, as [`visible_within`] does.
    #[must_use]
    pub fn visible_within(&self, limit: usize) -> Self {
        self.map(|text| visible_within(text, limit))
    }

    /// Returns "`summary`: `detail`". If all of `detail` is secret, the public form refers to the log instead.
    pub fn with_detail(summary: impl fmt::Display, detail: &Self) -> Self {
        match &detail.full {
            Some(output) if detail.public.is_empty() => {
                Self::new(&format!("{summary}{OUTPUT_HIDDEN}"), &format!("{summary}: {}", output.reveal()))
            }
            _ => detail.map(|detail| format!("{summary}: {detail}")),
        }
    }

    /// Concatenates `parts`, with `separator` between them.
    pub fn join(parts: &[Self], separator: &str) -> Self {
        if let [only] = parts {
            return only.clone();
        }

        let public: Vec<&str> = parts.iter().map(Deref::deref).collect();
        let full: Vec<&str> = parts.iter().map(Self::reveal).collect();
        Self::new(&public.join(separator), &full.join(separator))
    }
}

impl From<&str> for Redacted {
    fn from(public: &str) -> Self {
        Self { public: public.into(), full: None }
    }
}

impl From<String> for Redacted {
    fn from(public: String) -> Self {
        public.as_str().into()
    }
}

/// The public form of a secret is empty.
impl From<Secret> for Redacted {
    fn from(secret: Secret) -> Self {
        Self { public: Arc::default(), full: Some(secret) }
    }
}

impl Deref for Redacted {
    type Target = str;

    fn deref(&self) -> &str {
        &self.public
    }
}

impl fmt::Display for Redacted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.public)
    }
}

/// Only the binary messages between the daemon's processes carry both forms.
impl Serialize for Redacted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.serialize_str(&self.public)
        } else {
            (&self.public, &self.full).serialize(serializer)
        }
    }
}

/// JSON gives the public form. Text from a file needs [`Redacted::restore`], as an older release may have written it.
impl<'de> Deserialize<'de> for Redacted {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return String::deserialize(deserializer).map(Self::from);
        }

        let (public, full) = Deserialize::deserialize(deserializer)?;
        Ok(Self { public, full })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_stays_hidden_whatever_the_wording_and_wherever_the_text_is_truncated() {
        let failure = Redacted::with_detail("crashed", &Secret::new("%%").into());
        let text = Redacted::join(&[Redacted::with_detail("db", &failure), "eth0 is down".into()], "; ");

        assert_eq!(text.reveal(), "db: crashed: %%; eth0 is down");
        assert_eq!(text.to_string(), "db: crashed (output hidden; see the log); eth0 is down");
        for limit in 0..=text.len() {
            let short = text.visible_within(limit);
            assert!(!format!("{short} {short:?}").contains('%'), "{limit}");
        }
    }
}
