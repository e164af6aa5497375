//! The syntax tree: statements and blocks, with a position for every word.
//!
//! [`Shapes`] tells the parser which keywords take a block. The result is always balanced, and each missing
//! or surplus brace is one problem. Values are not interpreted here.

mod builder;
mod statement;

pub(super) use self::builder::Tree;
pub(super) use self::statement::{Shape, Shapes, SharedBody, Statement};
