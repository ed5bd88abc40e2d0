//! Mail that is due: what was asked for, and how far subscribers have been told of messages.
//!
//! A *claim* takes a mail out of this list, or moves that position on. The leader makes it once the mail server has taken the mail, or
//! once the notices of a message are in the outbox. This file never knows an address, nor what a mail says.

use std::collections::BTreeMap;

use loop_proto::{
    ids::{EmailKey, HubTime, RequestId, TaskId},
    v1::{self, MailKind},
};

use super::unreadable::{Unreadable, at_most};

/// Most mails that were asked for and wait.
pub const ASKED_MAX: usize = 1024;
/// Longest name of a language, bytes.
pub(super) const LANGUAGE_BYTES_MAX: usize = 8;

/// A mail that somebody asks for.
#[derive(Clone, PartialEq, Eq)]
pub struct AskMail {
    /// To whose address it goes.
    pub account: EmailKey,
    /// What it is for.
    pub kind: MailKind,
    /// What it is written in.
    pub language: String,
}

/// A mail that was asked for.
#[derive(Clone, PartialEq, Eq)]
pub struct AskedMail {
    /// Which.
    pub mail: AskMail,
    /// Since when it waits, in the log's time without its jumps.
    pub asked_at: HubTime,
}

/// Up to whom subscribers have been told of messages: in the order of records, and of each in that of users.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Told {
    /// The record with the message; 0: none yet.
    pub record: u64,
    /// The subscriber.
    pub user: u32,
}

/// Which mail is sent next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimMail {
    /// One that was asked for, by its number.
    Asked(u64),
    /// The one that tells this subscriber of that message.
    Message(Told),
}

/// Mail that is due.
#[derive(Clone, Default, PartialEq)]
pub struct Mail {
    pub(super) asked: BTreeMap<u64, AskedMail>,
    /// The number given last.
    pub(super) last: u64,
    pub(super) told: Told,
    /// By which proposal one was claimed last.
    pub(super) claimed_by: Option<RequestId>,
}

/// What becomes of it.
pub(super) enum MailStep {
    /// Somebody has asked for one.
    Asked(AskedMail),
    /// One is sent by whoever has proposed this.
    Claimed(ClaimMail, RequestId),
}

impl Mail {
    /// What was asked for and waits, each by its number, the oldest first.
    pub fn asked(&self) -> impl ExactSizeIterator<Item = (u64, &AskedMail)> {
        self.asked.iter().map(|(number, asked)| (*number, asked))
    }

    /// How far subscribers have been told.
    pub fn told(&self) -> Told {
        self.told
    }

    /// Returns whether the mail with this number still waits.
    pub fn is_waiting(&self, number: u64) -> bool {
        self.asked.contains_key(&number)
    }

    /// Returns the number of the mail of this kind that waits for this account.
    pub(super) fn number_of(&self, mail: &AskMail) -> Option<u64> {
        let is_same = |asked: &AskedMail| asked.mail.account == mail.account && asked.mail.kind == mail.kind;
        self.asked().find(|(_, asked)| is_same(asked)).map(|(number, _)| number)
    }

    /// Whether nobody has claimed this one yet, nor one behind it.
    pub(super) fn is_due(&self, claim: ClaimMail) -> bool {
        match claim {
            ClaimMail::Asked(number) => self.is_waiting(number),
            ClaimMail::Message(told) => told > self.told,
        }
    }

    /// Whether this very proposal has claimed one, and nobody another one since.
    pub(super) fn was_claimed_by(&self, proposal: RequestId) -> bool {
        self.claimed_by == Some(proposal)
    }

    pub(super) fn step(&mut self, step: MailStep) {
        match step {
            MailStep::Asked(asked) => {
                self.last += 1;
                self.asked.insert(self.last, asked);
            }
            MailStep::Claimed(claim, by) => {
                match claim {
                    ClaimMail::Asked(number) => drop(self.asked.remove(&number)),
                    ClaimMail::Message(told) => self.told = told,
                }
                self.claimed_by = Some(by);
            }
        }
    }

    pub(super) fn check(&self, now: HubTime, newest: u64) -> Result<(), &'static str> {
        let is_fine = |(number, asked): (&u64, &AskedMail)| {
            *number <= self.last && asked.asked_at <= now && asked.mail.kind != MailKind::Unspecified
        };
        if self.asked.len() > ASKED_MAX || !self.asked.iter().all(is_fine) {
            return Err("a mail was never asked for, or too many wait");
        }
        if self.told.record > newest {
            return Err("subscribers were told of what is not in the log yet");
        }
        Ok(())
    }
}

impl TryFrom<v1::AskMail> for AskMail {
    type Error = Unreadable;

    fn try_from(wire: v1::AskMail) -> Result<Self, Unreadable> {
        at_most("language", wire.language.len(), LANGUAGE_BYTES_MAX)?;
        let kind = wire.kind();
        if kind == MailKind::Unspecified {
            return Err(Unreadable::UnknownValue("kind"));
        }
        Ok(Self { account: account(&wire.account)?, kind, language: wire.language })
    }
}

impl TryFrom<v1::ClaimMail> for ClaimMail {
    type Error = Unreadable;

    fn try_from(wire: v1::ClaimMail) -> Result<Self, Unreadable> {
        if wire.asked != 0 {
            return Ok(Self::Asked(wire.asked));
        }
        let record = TaskId::new(wire.record_id).ok_or(Unreadable::ZeroId("record_id"))?.get();
        Ok(Self::Message(Told { record, user: wire.user_id }))
    }
}

/// The account that a command names.
pub(super) fn account(key: &[u8]) -> Result<EmailKey, Unreadable> {
    let key: Result<[u8; 16], _> = key.try_into();
    key.map(EmailKey).map_err(|_| Unreadable::UnknownValue("account"))
}
