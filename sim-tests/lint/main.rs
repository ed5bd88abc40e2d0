//! Rules about the repository that the compiler does not check.

mod arrows;
mod promises;
mod tidy;
