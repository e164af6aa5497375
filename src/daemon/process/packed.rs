//! Values as they travel between the processes and wait for a successor: as a configuration, a fraction of what they
//! take in use.

use std::marker::PhantomData;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value that nobody needs to look into at the moment. Copies share its bytes.
#[derive(Clone, Debug)]
pub(in crate::daemon) struct Packed<T> {
    bytes: Arc<[u8]>,
    kind: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Packed<T> {
    /// A copy of `value`.
    pub(in crate::daemon) fn of(value: &T) -> Self {
        Self { bytes: pack(value).into(), kind: PhantomData }
    }

    /// Whether these are the same bytes.
    pub(in crate::daemon) fn is(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }

    /// The value again.
    pub(in crate::daemon) fn unpack(&self) -> T {
        unpack(&self.bytes)
    }
}

/// The value that one of our processes has packed to these bytes.
pub(in crate::daemon) fn unpack<T: DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).expect("the same executable packed it")
}

/// Many values in one piece of memory, each behind its length.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(in crate::daemon) struct PackedList<T>(Packed<Vec<T>>);

impl<T: Serialize> PackedList<T> {
    /// Each value goes as soon as it is packed.
    pub(in crate::daemon) fn of(values: Vec<Arc<T>>) -> Self {
        let mut bytes = Vec::new();
        for value in values {
            let one = pack(&*value);
            bytes.extend_from_slice(&one.len().to_ne_bytes());
            bytes.extend_from_slice(&one);
        }
        Self(Packed { bytes: bytes.into(), kind: PhantomData })
    }

    /// The bytes of each, for [`unpack`].
    pub(in crate::daemon) fn each(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &self.0.bytes[..];
        std::iter::from_fn(move || {
            let (length, behind) = rest.split_first_chunk()?;
            rest = behind;
            rest.split_off(..usize::from_ne_bytes(*length))
        })
    }
}

impl<T: Serialize> Default for PackedList<T> {
    fn default() -> Self {
        Self::of(Vec::new())
    }
}

fn pack(value: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("all our values say how long they are")
}

/// In one piece: a configuration has millions of bytes.
impl<T> Serialize for Packed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.bytes)
    }
}

impl<'de, T> Deserialize<'de> for Packed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = <&[u8]>::deserialize(deserializer)?;
        Ok(Self { bytes: bytes.into(), kind: PhantomData })
    }
}
