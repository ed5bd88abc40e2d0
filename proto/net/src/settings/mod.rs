//! Reads settings as editors, shells and env files leave them, for every program.
//!
//! A program's clap arguments are the schema: their types say what each flag, variable and key of a file may be
//! written as. Text that is valid as it stands keeps its meaning, above all a secret, from which keys are derived.

mod arguments;
mod file;
mod size;
mod syntax;
#[cfg(test)]
mod tests;
mod text;
mod value;
mod variables;

pub use arguments::{parse, parse_from, process_variable};
pub use file::{SyntaxError, from_json, from_toml, port};
pub use size::parse_bytes;
pub use text::{decode, decode_lossy, read_text};
