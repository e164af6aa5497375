//! D-Bus marshalling. Each value is aligned to its size, relative to the start of the message.

/// Appends little-endian D-Bus values to a buffer, which must start at an 8-byte boundary of the message.
#[derive(Debug, Default)]
pub(super) struct Writer(Vec<u8>);

impl Writer {
    pub(super) fn align(&mut self, size: usize) -> &mut Self {
        self.0.resize(self.0.len().next_multiple_of(size), 0);
        self
    }

    pub(super) fn byte(&mut self, value: u8) -> &mut Self {
        self.bytes(&[value])
    }

    pub(super) fn number(&mut self, value: u32) -> &mut Self {
        self.align(4).bytes(&value.to_le_bytes())
    }

    /// Writes a D-Bus string or object path.
    pub(super) fn string(&mut self, value: &str) -> &mut Self {
        self.number(u32::try_from(value.len()).unwrap_or(u32::MAX));
        self.bytes(value.as_bytes()).byte(0)
    }

    pub(super) fn signature(&mut self, value: &str) -> &mut Self {
        self.byte(u8::try_from(value.len()).unwrap_or(u8::MAX));
        self.bytes(value.as_bytes()).byte(0)
    }

    /// Writes an array of structs or dictionary entries. `fill` writes the elements, calling `align(8)`
    /// before each.
    pub(super) fn array(&mut self, fill: impl FnOnce(&mut Self)) -> &mut Self {
        self.number(0);
        let length = self.0.len();
        self.align(8);
        let first = self.0.len();
        fill(self);
        let bytes = u32::try_from(self.0.len() - first).unwrap_or(u32::MAX);
        self.0[length - 4..length].copy_from_slice(&bytes.to_le_bytes());
        self
    }

    pub(super) fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.0.extend(bytes);
        self
    }

    pub(super) fn finish(self) -> Vec<u8> {
        self.0
    }
}

/// Reads D-Bus values from a buffer. Every method returns `None` if the data is truncated or malformed.
#[derive(Clone, Debug)]
pub(super) struct Reader<'b> {
    bytes: &'b [u8],
    position: usize,
    is_big_endian: bool,
}

impl<'b> Reader<'b> {
    /// Creates a reader. `bytes` must start at an 8-byte boundary of the message.
    pub(super) fn new(bytes: &'b [u8], is_big_endian: bool) -> Self {
        Self { bytes, position: 0, is_big_endian }
    }

    /// Returns how many bytes of the D-Bus message have been read.
    pub(super) fn position(&self) -> usize {
        self.position
    }

    pub(super) fn align(&mut self, size: usize) -> Option<()> {
        let at = self.position.next_multiple_of(size);
        (at <= self.bytes.len()).then(|| self.position = at)
    }

    pub(super) fn take(&mut self, count: usize) -> Option<&'b [u8]> {
        let taken = self.bytes.get(self.position..)?.get(..count)?;
        self.position += count;
        Some(taken)
    }

    pub(super) fn byte(&mut self) -> Option<u8> {
        self.take(1).map(|taken| taken[0])
    }

    pub(super) fn number(&mut self) -> Option<u32> {
        self.align(4)?;
        let taken = *self.take(4)?.first_chunk()?;
        Some(if self.is_big_endian { u32::from_be_bytes(taken) } else { u32::from_le_bytes(taken) })
    }

    pub(super) fn string(&mut self) -> Option<&'b str> {
        let length = self.number()?;
        self.text(length as usize)
    }

    pub(super) fn signature(&mut self) -> Option<&'b str> {
        let length = self.byte()?;
        self.text(length.into())
    }

    fn text(&mut self, length: usize) -> Option<&'b str> {
        let text = std::str::from_utf8(self.take(length)?).ok()?;
        (self.byte()? == 0 && !text.contains('\0')).then_some(text)
    }
}
