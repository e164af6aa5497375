//! Records the positions of a virtual server's commands, which are validated only after the whole
//! configuration has been read.

use crate::draft::{Commands, Located};
use crate::keyword::script::{Lexed, command};
use crate::tree::Statement;

/// The keywords that take a command.
const KEYWORDS: [&str; 5] = ["quorum_up", "quorum_down", "notify_up", "notify_down", "misc_path"];

/// Returns the arguments and position of each command in these statements and their nested blocks.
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
            found.push(Located::new(made.argv, statement.rest.position));
        }
        if let Some(block) = &statement.block {
            collect(&block.statements, found);
        }
    }
}
