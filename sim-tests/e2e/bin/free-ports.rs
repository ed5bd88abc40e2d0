//! Prints COUNT free ports, so that scripts use the same allocator as the tests in Rust.

use anyhow::{Context, Result};

fn main() -> Result<()> {
    let count = std::env::args().nth(1).context("usage: free-ports COUNT")?.parse()?;
    for port in loop_local::free_ports(count, &[])? {
        println!("{port}");
    }
    Ok(())
}
