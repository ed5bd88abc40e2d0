//! A page with all settings of a program, made of the program's own help.

use clap::{Arg, Command};

/// Below `intro` each setting with its flag, its environment variable, what it means and what it can be.
pub fn page(intro: &str, settings: &Command) -> String {
    let mut headings = Vec::new();
    for heading in settings.get_arguments().map(Arg::get_help_heading) {
        if !headings.contains(&heading) {
            headings.push(heading);
        }
    }
    let section = |heading: Option<&str>| {
        let below = settings.get_arguments().filter(|setting| setting.get_help_heading() == heading);
        format!("\n## {}\n\n{}", heading.unwrap_or("General"), below.map(line).collect::<String>())
    };
    intro.to_owned() + &headings.into_iter().map(section).collect::<String>()
}

fn line(setting: &Arg) -> String {
    let help = setting.get_long_help().or_else(|| setting.get_help()).map(ToString::to_string);
    let help = help.unwrap_or_default();
    let values = setting.get_possible_values();
    let values: Vec<String> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
    // Everybody knows what can be on or off.
    let end = if !values.is_empty() && values != ["`true`", "`false`"] {
        format!(": {}", values.join(", "))
    } else if help.ends_with(']') {
        String::new()
    } else {
        ".".to_owned()
    };
    let flag = setting.get_long().unwrap_or_default();
    let variable = setting.get_env().unwrap_or_default().to_string_lossy();
    format!("- `--{flag}`, `{variable}`: {help}{end}\n")
}
