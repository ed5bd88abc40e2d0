//! Parses a program's command line and environment.

use std::{
    any::TypeId,
    ffi::{OsStr, OsString},
};

use clap::{
    Arg, Command, Parser,
    builder::{BoolishValueParser, PathBufValueParser, StringValueParser, TypedValueParser},
    error::ErrorKind::{DisplayHelp, DisplayHelpOnMissingArgumentOrSubcommand, InvalidValue},
};

use super::{
    size::parse_mib,
    value::{Kind, expand_home, is_mib, items, of_text, without_curly_quotes},
    variables::{self, Unknown},
};
use crate::typography::unquote;

/// A variable of this process.
#[expect(clippy::disallowed_methods, reason = "this is where settings enter")]
pub fn process_variable(name: &OsStr) -> Option<OsString> {
    std::env::var_os(name)
}

/// [`parse_from`] for this process: prints the warnings, and exits after help or an error.
pub fn parse<P: Parser>(kept_empty: &[&str]) -> P {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    let (parsed, mut warnings) =
        parse_from(&arguments, &process_variable, kept_empty).unwrap_or_else(|error| error.exit());
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let program = P::command().get_name().to_owned();
    for unknown in variables::unknown(&P::command(), names) {
        match unknown {
            Unknown::Misspelt(why) => clap::Error::raw(InvalidValue, format!("{why}\n")).exit(),
            Unknown::Doubtful(why) => warnings.push(why),
        }
    }
    for warning in warnings {
        // A log that cannot be written is no reason to stop.
        let _ = std::io::Write::write_all(
            &mut std::io::stderr(),
            format!("{program}: warning: {warning}\n").as_bytes(),
        );
    }
    parsed
}

/// The settings, and warnings about them. An empty variable is not set, unless its flag is in `kept_empty`.
pub fn parse_from<P: Parser>(
    arguments: &[OsString],
    variable: &dyn Fn(&OsStr) -> Option<OsString>,
    kept_empty: &[&str],
) -> Result<(P, Vec<String>), clap::Error> {
    let mut warnings = Vec::new();
    let mut unreadable = Vec::new();
    let mut command = map_args(P::command(), &mut |arg| {
        let raw =
            variables::value_of(&arg, variable).map_err(|why| unreadable.push((arg.get_id().clone(), why)));
        with_variable(with_lenient_parser(arg), raw.unwrap_or_default(), kept_empty, &mut warnings)
    });
    match command.try_get_matches_from_mut(arguments) {
        Ok(matches) => {
            // A flag overrides the variables.
            let is_needed = |id: &clap::Id| !matches.try_contains_id(id.as_str()).unwrap_or(false);
            if let Some((_, why)) = unreadable.iter().find(|(id, _)| is_needed(id)) {
                return Err(clap::Error::raw(InvalidValue, format!("{why}\n")));
            }
            Ok((P::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?, warnings))
        }
        // Only the unchanged command names the variables in its help.
        Err(help) if matches!(help.kind(), DisplayHelp | DisplayHelpOnMissingArgumentOrSubcommand) => {
            let unchanged = P::command().try_get_matches_from(arguments).err();
            Err(unchanged.filter(|error| error.kind() == help.kind()).unwrap_or(help))
        }
        Err(error) => Err(error),
    }
}

fn map_args(command: Command, change: &mut dyn FnMut(Arg) -> Arg) -> Command {
    command.mut_args(&mut *change).mut_subcommands(|command| map_args(command, change))
}

/// clap cannot be handed a variable's value, so it becomes the default, which a flag overrides just as well.
fn with_variable(arg: Arg, raw: Option<OsString>, kept_empty: &[&str], warnings: &mut Vec<String>) -> Arg {
    let (kind, name) = (Kind::of(&arg), arg.get_env().unwrap_or_default().display().to_string());
    let arg = arg.env(None::<&'static str>);
    let Some(raw) = raw else { return arg };
    let value = raw.to_str().map_or(raw.clone(), |raw| {
        let value = kind.of_variable(raw);
        if matches!(kind, Kind::Secret | Kind::Token) && (unquote(&value).is_some() || value != value.trim())
        {
            warnings.push(format!("the quotes or spaces around {name} count as part of the secret"));
        }
        let is_list = arg.get_value_delimiter().is_some();
        if is_list { items(&value).collect::<Vec<_>>().join(",") } else { value }.into()
    });
    if value.is_empty() && !arg.get_long().is_some_and(|long| kept_empty.contains(&long)) {
        return arg;
    }
    // A default must be static. A program parses its settings once.
    let value: &'static OsStr = Box::leak(value.into_boxed_os_str());
    let takes_value = arg.get_action().takes_values();
    arg.default_value(value).hide_default_value(takes_value)
}

fn with_lenient_parser(arg: Arg) -> Arg {
    let (name, parsed) = (arg.get_long().map(str::to_owned), arg.get_value_parser().type_id());
    let text = move |text: String| of_text(name.as_deref(), without_curly_quotes(&text));
    let path = |path: std::path::PathBuf| {
        let unquoted = path.to_str().filter(|_| !path.exists()).map(without_curly_quotes);
        expand_home(unquoted.map_or_else(|| path.clone(), Into::into), std::env::home_dir().as_deref())
    };
    match Kind::of(&arg) {
        Kind::Switch => arg.value_parser(BoolishValueParser::new()),
        Kind::Number if is_mib(&arg) && parsed == TypeId::of::<u64>() => arg.value_parser(parse_mib::<u64>),
        Kind::Number if is_mib(&arg) && parsed == TypeId::of::<u32>() => arg.value_parser(parse_mib::<u32>),
        Kind::Path => arg.value_parser(PathBufValueParser::new().try_map(path)),
        // What is no setting, such as the name of a forum, is taken literally.
        Kind::Text if arg.get_env().is_some() => arg.value_parser(StringValueParser::new().map(text)),
        Kind::Formal if arg.get_env().is_some() => arg.ignore_case(true),
        _ => arg,
    }
}
