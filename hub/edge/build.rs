//! Lists the modules of the chat page, of the owners' page, of the dashboard, of the widget and of sharing, for `src/assets.rs`.

use std::{env, fmt::Write, fs, path::Path};

#[expect(clippy::disallowed_methods, reason = "cargo speaks to build scripts through the environment")]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=../web/chat");
    println!("cargo::rerun-if-changed=../web/sites");
    println!("cargo::rerun-if-changed=../web/assist");
    println!("cargo::rerun-if-changed=../web/dashboard");
    println!("cargo::rerun-if-changed=../web/widget");
    let mut paths = Vec::new();
    for folder in [
        "chat",
        "chat/core",
        "chat/state",
        "chat/view",
        "sites",
        "sites/app",
        "assist",
        "dashboard",
        "dashboard/views",
        "widget",
    ] {
        for entry in fs::read_dir(format!("../web/{folder}"))? {
            paths.push(format!("{folder}/{}", entry?.file_name().to_string_lossy()));
        }
    }
    paths.retain(|path| Path::new(path).extension().is_some_and(|extension| extension == "js"));
    paths.sort();
    let mut list = String::new();
    for path in paths {
        writeln!(
            list,
            r#"("{path}", include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../web/{path}"))),"#
        )?;
    }
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("modules.rs"), format!("[{list}]"))?)
}
