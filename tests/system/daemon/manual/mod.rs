//! The example configurations and the recipes in the guides.

mod ansible;
pub(crate) mod examples;
mod recipes;
