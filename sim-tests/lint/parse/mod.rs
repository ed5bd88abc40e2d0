//! Reads sources and documents for the rules.

pub mod imports;
pub mod markdown;
pub mod reference;
pub mod source;
