//! Values kept in serialized form. A serialized configuration takes a fraction of the memory, and can be sent
//! to another process without being decoded.

use std::marker::PhantomData;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value serialized with postcard. Clones share the bytes.
#[derive(Clone, Debug)]
pub(crate) struct Packed<T> {
    bytes: Arc<[u8]>,
    kind: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Packed<T> {
    pub(crate) fn of(value: &T) -> Self {
        Self { bytes: pack(value).into(), kind: PhantomData }
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(crate) fn unpack(&self) -> T {
        unpack(&self.bytes)
    }
}

/// Deserializes bytes that a process of the same binary has serialized.
pub(crate) fn unpack<T: DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).expect("the same executable packed it")
}

/// A list of serialized values in one allocation, each prefixed with its length.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct PackedList<T>(Packed<Vec<T>>);

impl<T: Serialize> PackedList<T> {
    /// Serializes the values, dropping each one at once to limit peak memory.
    pub(crate) fn of(values: Vec<Arc<T>>) -> Self {
        let mut bytes = Vec::new();
        for value in values {
            let one = pack(&*value);
            bytes.extend_from_slice(&one.len().to_ne_bytes());
            bytes.extend_from_slice(&one);
        }
        Self(Packed { bytes: bytes.into(), kind: PhantomData })
    }

    /// Iterates over the bytes of each value, which [`unpack`] decodes.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &self.0.bytes[..];
        std::iter::from_fn(move || {
            let (length, tail) = rest.split_first_chunk()?;
            rest = tail;
            rest.split_off(..usize::from_ne_bytes(*length))
        })
    }
}

fn pack(value: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("all serialized sequences have a known length")
}

/// Serializes the encoded value as one byte string. Byte by byte would be slow for a configuration of megabytes.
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
