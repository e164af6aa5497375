//! Parses `keepalived.data`, in which objects are indented by one space, fields by three and their items by
//! five.

/// A parsed `keepalived.data` file, in which keepalived dumps its configuration and state.
#[derive(Debug, Default)]
pub(super) struct Dump {
    pub(super) objects: Vec<Object>,
}

/// A line such as ` VRRP Instance = WEB` and the fields below it.
#[derive(Debug, Default)]
pub(super) struct Object {
    /// The text before the `=` in the object's first line, such as `VRRP Instance`.
    pub(super) kind: String,
    /// The text after the `=` in the object's first line, such as `WEB`.
    pub(super) name: String,
    pub(super) fields: Vec<Field>,
}

/// A field of an object in keepalived's dump.
#[derive(Debug)]
pub(super) struct Field {
    pub(super) key: String,
    /// The values of a field in keepalived's dump: the one after the key, if any, then those on the lines below.
    pub(super) values: Vec<String>,
}

/// The keys in keepalived's dump that are separated from their value by a space instead of `=` or `:`.
const SPACED: &[&str] = &["Multicast address", "Default script uid:gid"];

impl Dump {
    pub(super) fn parse(text: &str) -> Self {
        let mut dump = Self::default();
        for line in text.lines() {
            let depth = line.len() - line.trim_start_matches(' ').len();
            let content = line.trim();
            match (depth, dump.objects.last_mut()) {
                (0, _) => dump.objects.push(Object::section(content)),
                (1, _) => dump.objects.push(Object::opened(content)),
                (2..=4, Some(object)) => {
                    object.fields.extend(Some(Field::of(content)).filter(Field::is_stable))
                }
                (_, Some(object)) => object.item(without_state(content)),
                (_, None) => {}
            }
        }
        dump
    }

    /// Returns the objects of one kind, in the order of the dump.
    pub(super) fn of<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Object> {
        self.objects.iter().filter(move |object| object.kind == kind)
    }
}

impl Object {
    fn opened(line: &str) -> Self {
        let (kind, name) = split(line);
        Self { kind, name, fields: Vec::new() }
    }

    /// Creates the object for a section heading of the dump. The lines below the heading become one unnamed
    /// field.
    fn section(line: &str) -> Self {
        let field = Field { key: String::new(), values: Vec::new() };
        Self { kind: line.to_owned(), name: String::new(), fields: vec![field] }
    }

    fn item(&mut self, item: &str) {
        if let Some(field) = self.fields.last_mut() {
            field.values.push(item.to_owned());
        }
    }

    /// Returns the values of the field `key`, or `None` if the object has no such field.
    pub(super) fn values(&self, key: &str) -> Option<&[String]> {
        self.fields.iter().find(|field| field.key == key).map(|field| field.values.as_slice())
    }
}

impl Field {
    fn of(line: &str) -> Self {
        let (key, value) = split(line);
        Self { key, values: if value.is_empty() { Vec::new() } else { vec![value] } }
    }

    /// Whether a dump field can be compared between runs. Only a source address chosen at run time cannot.
    fn is_stable(&self) -> bool {
        let configured = || self.values.iter().any(|value| value.ends_with("(from configuration)"));
        self.key != "Using src_ip" || configured()
    }
}

/// Strips the suffixes with which the dump marks an address, route or rule as currently installed.
fn without_state(item: &str) -> &str {
    let suffixes = [" set", " iptable_set", " nftable_set"];
    suffixes.iter().fold(item, |item, suffix| item.strip_suffix(suffix).unwrap_or(item))
}

/// Splits a line into key and value. A count, as in `Virtual IP (2):`, is not part of the key.
fn split(line: &str) -> (String, String) {
    if let Some((key, rest)) = SPACED.iter().find_map(|key| Some((key, line.strip_prefix(key)?))) {
        return ((*key).to_owned(), rest.trim().split(',').next().unwrap_or_default().to_owned());
    }
    let equals = line.split_once(" = ").or_else(|| line.strip_suffix(" =").map(|key| (key, "")));
    let (key, value) =
        equals.or_else(|| line.split_once(" : ")).or_else(|| line.split_once(':')).unwrap_or((line, ""));
    let key = key.trim_end();
    let key = key.rsplit_once(" (").filter(|(_, count)| count.ends_with(')')).map_or(key, |(key, _)| key);
    (key.to_owned(), value.trim().to_owned())
}
