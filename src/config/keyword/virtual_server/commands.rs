//! Where the commands of a virtual server stand: what is wrong with one shows only when everything has been read.

use crate::draft::{Commands, Located};
use crate::keyword::script::{Lexed, command};
use crate::tree::Statement;

/// The keywords that take a command.
const KEYWORDS: [&str; 5] = ["quorum_up", "quorum_down", "notify_up", "notify_down", "misc_path"];

/// The words of each command in these statements, with their places.
pub(super) fn commands(statements: &[Statement]) -> Commands {
    let mut found = Vec::new();
    collect(statements, &mut found);
    Commands(found)
}

fn collect(statements: &[Statement], found: &mut Vec<Located<Vec<String>>>) {
    for statement in statements {
        if KEYWORDS.contains(&statement.keyword())
            && let Lexed::Words(Some(made)) = command(&statement.rest)
        {
            found.push(Located::new(made.argv, statement.rest.place));
        }
        if let Some(block) = &statement.block {
            collect(&block.statements, found);
        }
    }
}
