//! Lists the catalogues in `src/words`, so that a new language is one file.

use std::{env, fmt::Write, fs, io, path::Path};

#[expect(clippy::disallowed_methods, reason = "cargo speaks to build scripts through the environment")]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=src/words");
    let names = fs::read_dir("src/words")?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<_>>>()?;
    names.retain(|name| name.strip_suffix(".txt").is_some_and(|code| code.len() <= 3));
    names.sort();
    let mut list = String::new();
    for name in names {
        writeln!(list, r#"include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/words/{name}")),"#)?;
    }
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("catalogues.rs"), format!("[{list}]"))?)
}
