//! Carries out `hubctl config`.

use std::io::{BufRead, BufReader, Read, Write};

use loop_admin::AdminError;
use loop_proto::v1;

use super::environment::Run;
use crate::{
    args::config::ConfigCommand,
    view::{ConfigView, TestMailView},
};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn config(&mut self, command: &ConfigCommand) -> Result<(), AdminError> {
        let changes = match command {
            ConfigCommand::Show => Vec::new(),
            ConfigCommand::Set { changes } => {
                let mut input = BufReader::new(&mut self.env.input);
                changes.iter().map(|typed| read_change(typed, &mut input)).collect::<Result<_, _>>()?
            }
            ConfigCommand::Unset { names } => {
                names.iter().map(|name| v1::OptionChange { name: name.clone(), value: None }).collect()
            }
            ConfigCommand::TestMail { to } => {
                self.admin.send_test_mail(to.clone()).await?;
                return self.print(&TestMailView { accepted_for: to.clone() });
            }
        };
        let options = self.admin.configure(changes).await?;
        self.print(&ConfigView { options })
    }
}

/// An error does not quote what was typed, because that may have a password.
fn read_change(typed: &str, input: &mut impl BufRead) -> Result<v1::OptionChange, AdminError> {
    let usage = |sentence: &str| AdminError::Usage(sentence.to_owned());
    let (name, value) =
        typed.split_once('=').ok_or_else(|| usage("write each change as NAME=VALUE, such as replicas=2"))?;
    let value = match value {
        "-" => input.lines().next().and_then(Result::ok).unwrap_or_default(),
        value => value.to_owned(),
    };
    if value.trim().is_empty() {
        return Err(usage("a value is empty: `hubctl config unset` gives an option its default"));
    }
    Ok(v1::OptionChange { name: name.to_owned(), value: Some(value) })
}
