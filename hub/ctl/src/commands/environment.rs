//! What every command of `hubctl` has: hubs to ask, and an outside where it reads, writes and asks back.

use std::io::{Read, Write};

use loop_admin::{Admin, AdminError};

use super::{confirm::Question, titles::titles_in, watch::Shown};
use crate::{
    names::{Names, PeerRef},
    table::Width,
    view::{Named, View},
};

/// What a run of hubctl gets from the outside.
pub struct Environment<I, O, E> {
    /// Unix time when it was started, milliseconds: for "3 min ago".
    pub now_ms: u64,
    /// Where `--name -` and a yes are read from.
    pub input: I,
    /// Where answers go.
    pub out: O,
    /// Where questions and remarks go.
    pub err: E,
    /// How wide `out` is where it is a terminal, which can be redrawn.
    pub terminal: Option<Width>,
    /// Whether somebody sits at `input` and `err`.
    pub asks: bool,
}

/// One command on its way.
pub(super) struct Run<I, O, E> {
    pub admin: Admin,
    pub json: bool,
    pub width: Width,
    pub env: Environment<I, O, E>,
}

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    /// All peers, by what they are called.
    pub async fn names(&self) -> Result<Names, AdminError> {
        Ok(Names::new(self.admin.peers().await?))
    }

    /// How what changes is shown.
    pub fn shown(&self) -> Shown {
        Shown::choose(self.json, self.env.terminal.is_some())
    }

    /// Whether somebody sees a bar that moves.
    pub fn is_watched(&self) -> bool {
        self.shown() == Shown::Redrawn
    }

    /// A yes from whoever sits at the terminal. A script, which is what `--json` is for, is not asked.
    pub fn confirm(&mut self, means: &str, word: &str) -> Result<(), AdminError> {
        let question = Question { means, word, asks: self.env.asks && !self.json };
        question.confirm(&mut self.env.input, &mut self.env.err)
    }

    /// The id of a peer an order is about. Remarks if it could have been meant otherwise.
    pub fn resolve(&mut self, wanted: &PeerRef, names: &Names) -> Result<u32, AdminError> {
        if let Some(remark) = names.mistakable(wanted).filter(|_| !self.json) {
            writeln!(self.env.err, "hubctl: {remark}")?;
        }
        names.id(wanted)
    }

    /// Writes an answer as a text, or as JSON if that was asked for.
    pub fn print(&mut self, view: &impl View) -> Result<(), AdminError> {
        let text = if self.json {
            serde_json::to_string_pretty(view).map_err(std::io::Error::from)? + "\n"
        } else {
            view.text_within(self.env.now_ms, self.width)
        };
        self.write(text.as_bytes())
    }

    /// The same, with the titles of its forums below it.
    pub async fn print_titled(&mut self, view: &impl View) -> Result<(), AdminError> {
        let titles = titles_in(&self.admin, view).await;
        self.print(&Named::new(view, [], &Names::default()).with_titles(titles))
    }

    /// Writes what is no view, as it is.
    pub fn write(&mut self, text: &[u8]) -> Result<(), AdminError> {
        self.env.out.write_all(text)?;
        Ok(self.env.out.flush()?)
    }
}
