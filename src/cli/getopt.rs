//! Splits a command line as `getopt_long` does: clustered short options, abbreviated long options, attached
//! optional arguments, and operands anywhere.
//!
//! The result has one [`Item`] for each option or operand, with full option names, so that clap's own rules
//! never apply.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};

use clap::{Arg, Args, Command, Parser};
use vrrpd_model::text::nearest;

/// Long names of the options that have options of their own: `--genhash`, `--simulate` and `--format-config`.
pub(super) const GENHASH: &str = "genhash";
pub(super) const SIMULATE: &str = "simulate";
pub(super) const FORMAT: &str = "format-config";

/// vrrpd's own options that cannot be abbreviated, so that they do not make abbreviations of keepalived's
/// options ambiguous.
const UNABBREVIATED: [&str; 9] =
    ["allow", "clean-up", "cluster", "deny", "explain", "fenced", "root", FORMAT, SIMULATE];

/// The command line arguments that have not been read yet.
type Arguments = std::vec::IntoIter<OsString>;

/// An option, an operand or an invalid option on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Item {
    /// A known option: its long name, and its argument if it has one.
    Option(String, Option<OsString>),
    /// An argument that belongs to no option.
    Operand(OsString),
    Error(OptionError),
}

impl Item {
    /// Whether this item is the option with the long name `long`.
    pub(super) fn is_option(&self, long: &str) -> bool {
        matches!(self, Self::Option(name, _) if name == long)
    }
}

/// Iterates over the command line arguments that belong to no option.
pub(super) fn operands(items: &[Item]) -> impl Iterator<Item = OsString> {
    items.iter().filter_map(|item| if let Item::Operand(arg) = item { Some(arg.clone()) } else { None })
}

/// Iterates over the invalid options of a command line.
pub(super) fn errors(items: &[Item]) -> impl Iterator<Item = &OptionError> {
    items.iter().filter_map(|item| if let Item::Error(error) = item { Some(error) } else { None })
}

/// An invalid option, with its name as it was typed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum OptionError {
    /// An unknown option, an ambiguous abbreviation, or an argument to an option that takes none.
    #[error("Unknown option {0}")]
    Unknown(String),
    /// An unknown option, and a known one with a similar name.
    #[error("Unknown option {0}; did you mean --{1}?")]
    Mistyped(String, String),
    /// An option's required argument is missing, or is empty for a long option.
    #[error("Missing parameter for option {0}")]
    Missing(String),
}

/// Why a command line cannot be parsed with a given set of options.
#[derive(Debug, thiserror::Error)]
pub(super) enum ParseError {
    #[error(transparent)]
    Option(OptionError),
    #[error(transparent)]
    Clap(#[from] clap::Error),
}

/// Parses `args` into `F`, a clap definition of options.
pub(super) fn parse<F: Parser>(args: impl IntoIterator<Item = OsString>) -> Result<F, ParseError> {
    let items = read(&mut F::command(), args);
    if let Some(error) = errors(&items).next() {
        return Err(ParseError::Option(error.clone()));
    }
    Ok(F::try_parse_from(canonical(&items))?)
}

// The options of a subcommand, when they follow an option such as `--simulate` instead.
#[derive(Debug, Parser)]
#[command(name = "vrrpd", no_binary_name = true, disable_help_flag = true)]
pub(super) struct ModeFlags<A: Args> {
    #[command(flatten)]
    pub(super) args: A,
    #[arg(short = 'h', long)]
    pub(super) help: bool,
}

/// Splits `args`, which exclude the program name, according to the options of `command`.
fn read(command: &mut Command, args: impl IntoIterator<Item = OsString>) -> Vec<Item> {
    read_to_subcommand(command, args, |_, _| false).0
}

/// Splits a command line into options and operands, but stops if the first operand is a subcommand. Also
/// returns the arguments from the subcommand on. `is_subcommand` receives the operand and the items before
/// it.
pub(super) fn read_to_subcommand(
    command: &mut Command,
    args: impl IntoIterator<Item = OsString>,
    is_subcommand: impl Fn(&OsStr, &[Item]) -> bool,
) -> (Vec<Item>, Vec<OsString>) {
    command.build();
    let table: Vec<Opt> = command.get_arguments().filter_map(Opt::of).collect();
    let mut args = args.into_iter().collect::<Vec<_>>().into_iter();
    let mut items = Vec::new();
    while let Some(argument) = args.next() {
        match argument.as_bytes() {
            b"--" => items.extend(args.by_ref().map(Item::Operand)),
            [b'-', b'-', long @ ..] => items.push(read_long(&table, long, &mut args)),
            [b'-', cluster @ ..] if !cluster.is_empty() => {
                read_cluster(&table, cluster, &mut args, &mut items)
            }
            _ if is_subcommand(&argument, &items) && operands(&items).next().is_none() => {
                return (items, std::iter::once(argument).chain(args).collect());
            }
            _ => items.push(Item::Operand(argument)),
        }
        // The remaining arguments belong to the selected mode.
        if items
            .last()
            .is_some_and(|item| [GENHASH, SIMULATE, FORMAT].iter().any(|mode| item.is_option(mode)))
        {
            items.extend(args.by_ref().map(Item::Operand));
        }
    }
    (items, Vec::new())
}

/// Converts items to an unambiguous command line for clap: `--name=value` options, then `--`, then the
/// operands.
pub(super) fn canonical(items: &[Item]) -> Vec<OsString> {
    let options = items.iter().filter_map(|item| {
        let Item::Option(name, value) = item else { return None };
        let mut argument = OsString::from(format!("--{name}"));
        argument.extend(value.iter().flat_map(|value| [OsStr::new("="), value.as_os_str()]));
        Some(argument)
    });
    options.chain([OsString::from("--")]).chain(operands(items)).collect()
}

/// Whether an option takes an argument. An optional argument must be attached to its option.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Takes {
    Nothing,
    Attached,
    Always,
}

/// The syntax of one command line option.
struct Opt {
    short: Option<char>,
    long: String,
    takes: Takes,
}

impl Opt {
    fn of(arg: &Arg) -> Option<Self> {
        let optional = arg.get_num_args().is_some_and(|range| range.min_values() == 0);
        let takes = match arg.get_action().takes_values() {
            false => Takes::Nothing,
            true if optional => Takes::Attached,
            true => Takes::Always,
        };
        Some(Self { short: arg.get_short(), long: arg.get_long()?.to_owned(), takes })
    }
}

fn read_long(table: &[Opt], typed: &[u8], rest: &mut Arguments) -> Item {
    let (name, attached) = match typed.iter().position(|byte| *byte == b'=') {
        Some(at) => (&typed[..at], Some(OsString::from_vec(typed[at + 1..].to_vec()))),
        None => (typed, None),
    };
    let shown = |text: &[u8]| format!("--{}", String::from_utf8_lossy(text));
    let Some(option) = find_long(table, name) else {
        let names = table.iter().map(|option| option.long.as_str());
        return Item::Error(match nearest(&String::from_utf8_lossy(name), names) {
            Some(suggestion) => OptionError::Mistyped(shown(typed), suggestion.to_owned()),
            None => OptionError::Unknown(shown(typed)),
        });
    };
    let value = match (option.takes, attached) {
        (Takes::Nothing, Some(_)) => return Item::Error(OptionError::Unknown(shown(typed))),
        (Takes::Always, None) => rest.next(),
        (_, attached) => attached,
    };
    // keepalived accepts an empty argument for a short option, but not for a long one.
    if option.takes == Takes::Always && value.as_ref().is_none_or(|value| value.is_empty()) {
        return Item::Error(OptionError::Missing(shown(name)));
    }
    Item::Option(option.long.clone(), value)
}

/// Finds the long option with this name, or the only long option that the name abbreviates.
fn find_long<'a>(table: &'a [Opt], name: &[u8]) -> Option<&'a Opt> {
    if let Some(exact) = table.iter().find(|option| option.long.as_bytes() == name) {
        return Some(exact);
    }
    let is_candidate =
        |option: &&Opt| option.long.as_bytes().starts_with(name) && !UNABBREVIATED.contains(&&*option.long);
    let mut longer = table.iter().filter(is_candidate);
    let found = longer.next()?;
    longer.next().is_none().then_some(found)
}

fn read_cluster(table: &[Opt], cluster: &[u8], rest: &mut Arguments, items: &mut Vec<Item>) {
    let mut letters = cluster;
    while let [letter, after @ ..] = letters {
        letters = after;
        let shown = || format!("-{}", String::from_utf8_lossy(&[*letter]));
        let Some(option) = table.iter().find(|option| option.short == Some(char::from(*letter))) else {
            items.push(Item::Error(OptionError::Unknown(shown())));
            continue;
        };
        let attached = (!after.is_empty()).then(|| OsString::from_vec(after.to_vec()));
        let value = match option.takes {
            Takes::Nothing => None,
            Takes::Attached => attached,
            Takes::Always => match attached.or_else(|| rest.next()) {
                Some(value) => Some(value),
                None => return items.push(Item::Error(OptionError::Missing(shown()))),
            },
        };
        items.push(Item::Option(option.long.clone(), value));
        if option.takes != Takes::Nothing {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::flags::Flags;

    /// Parses a command line, and formats its parts as `option`, `option=value`, `(operand)` or `!error!`.
    fn items_of(line: &str) -> String {
        let items = read(&mut Flags::command(), line.split(' ').map(OsString::from));
        let shown: Vec<String> = items.iter().map(show).collect();
        shown.join(" ")
    }

    fn show(item: &Item) -> String {
        match item {
            Item::Option(name, None) => name.clone(),
            Item::Option(name, Some(value)) => format!("{name}={}", value.display()),
            Item::Operand(argument) => format!("({})", argument.display()),
            Item::Error(error) => format!("!{error}!"),
        }
    }

    #[test]
    fn options_are_read_as_getopt_long_reads_them() {
        // The expected results were recorded from keepalived 2.4.3.
        let cases = [
            ("-nlD", "dont-fork log-console log-detail"),
            ("-nf/a", "dont-fork use-file=/a"),
            ("-f /a -f /b", "use-file=/a use-file=/b"),
            ("--use-file=/a", "use-file=/a"),
            ("--use-file /a", "use-file=/a"),
            ("--log-d", "log-detail"),
            ("--si=STOP", "signum=STOP"),
            ("--config-te", "config-test"),
            ("--conf", "!Unknown option --conf!"),
            ("--check", "check"),
            ("--check-c", "check-config"),
            ("-t FILE", "config-test (FILE)"),
            ("-tFILE", "config-test=FILE"),
            ("-nt-D", "dont-fork config-test=-D"),
            ("--config-test=FILE", "config-test=FILE"),
            ("foo -n bar", "(foo) dont-fork (bar)"),
            ("-n -- -Z -t", "dont-fork (-Z) (-t)"),
            ("-", "(-)"),
            ("-Z -Y -f", "!Unknown option -Z! !Unknown option -Y! !Missing parameter for option -f!"),
            ("-nZl", "dont-fork !Unknown option -Z! log-console"),
            ("--bogus=1", "!Unknown option --bogus=1!"),
            ("--vrrp=x", "!Unknown option --vrrp=x!"),
            ("--pid=", "!Missing parameter for option --pid!"),
            ("--pid", "!Missing parameter for option --pid!"),
            ("-p  -n", "pid= dont-fork"),
            ("--pid  -n", "!Missing parameter for option --pid! dont-fork"),
            ("--signum=", "!Missing parameter for option --signum!"),
            ("-t=/log", "config-test==/log"),
            ("--config-test=", "config-test="),
            ("-f -n", "use-file=-n"),
            ("--vrrp_p x", "vrrp_pid=x"),
            ("--vr", "!Unknown option --vr!"),
            ("--no", "!Unknown option --no!"),
            ("--no_", "no_bfd"),
            ("--core", "!Unknown option --core!"),
            ("--log-f x", "!Unknown option --log-f! (x)"),
            ("--check=1", "!Unknown option --check=1!"),
            ("--sig STOP", "signum=STOP"),
            ("-i", "!Missing parameter for option -i!"),
            ("--use /a", "use-file=/a"),
            ("--all-c --all", "all-config all"),
            ("--dont-re", "!Unknown option --dont-re!"),
        ];
        for (line, want) in cases {
            assert_eq!(items_of(line), want, "{line}");
        }
    }

    #[test]
    fn invalid_utf8_is_kept_in_values_and_reported_in_option_names() {
        let argument = |bytes: &[u8]| OsString::from_vec(bytes.to_vec());
        let items = read(&mut Flags::command(), [argument(b"-f\xff"), argument(b"-\xfe")]);
        assert_eq!(items[0], Item::Option("use-file".into(), Some(argument(b"\xff"))));
        assert!(matches!(items[1], Item::Error(OptionError::Unknown(_))), "{items:?}");
        assert_eq!(canonical(&items), [argument(b"--use-file=\xff"), argument(b"--")]);
    }
}
