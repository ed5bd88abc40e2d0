//! Why any call, one in a forum, or an upload is not served.

use loop_proto::sites::Denial;

use crate::refusal::AccessRefusal;

/// Why a call was not served.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// Refused before anything was written. Safe to send again.
    #[error("the hub is overloaded")]
    Overloaded,
    /// No leader is known or no majority is reachable. Nothing was written.
    #[error("no hub leads at the moment")]
    NoLeader,
    /// No peer that could answer is connected.
    #[error("no peer that holds this forum is connected")]
    NoPeer,
    /// A read that nobody answered in time.
    #[error("no peer answered in time")]
    Timeout,
    /// A write that is in the log and not answered yet; a re-send of the same commit will be told its outcome.
    #[error("the message is kept and will be delivered when a peer returns")]
    Pending,
    /// It may or may not be in the log. Only the same request may be sent again.
    #[error("the outcome is not known yet")]
    Indeterminate,
    /// A password was tried too often; so many seconds until the next try.
    #[error("too many tries: wait {0} s")]
    TooManyTries(u64),
    /// Somebody sends or asks more than anybody may; so many seconds until this is served.
    #[error("too much at once: send this again in {0} s")]
    TooFast(u64),
    /// It comes with a version that not all hubs run yet.
    #[error("this can be done once all hubs of this server have been upgraded")]
    Upgrading,
    /// A bound of the cluster is reached (forums, open tasks).
    #[error("the cluster is full: {0}")]
    Full(&'static str),
    /// Hubs are short of disk space. Nothing was written.
    #[error("this server has too little disk space left to keep anything new; try again later")]
    DiskFull,
    /// Nothing was done, and the text says when or how it can be.
    #[error("{0}")]
    NotNow(&'static str),
    /// The forum's site does not publish it.
    #[error(transparent)]
    Denied(#[from] Denial),
    /// It is refused for good.
    #[error(transparent)]
    Refused(#[from] AccessRefusal),
}

impl CallError {
    /// The peers that could store something new are paused or draining, or their disks fail. The status tells the operator which it is.
    pub const NO_STORAGE: Self = Self::NotNow("this server cannot store this at the moment; try again later");

    /// Returns one word for programs, as `forum.proto` lists them.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Overloaded => "OVERLOADED",
            Self::NoLeader => "NO_LEADER",
            Self::NoPeer => "NO_PEER",
            Self::Timeout => "TIMEOUT",
            Self::Pending => "PENDING",
            Self::Indeterminate => "INDETERMINATE",
            Self::TooManyTries(_) => "TOO_MANY_TRIES",
            Self::TooFast(_) => "TOO_FAST",
            Self::Upgrading => "UPGRADING",
            Self::Full(_) => "FULL",
            Self::DiskFull => "DISK_FULL",
            Self::NotNow(_) if *self == Self::NO_STORAGE => "NO_STORAGE",
            Self::NotNow(_) => "NOT_NOW",
            Self::Denied(denial) => denial.reason(),
            Self::Refused(refusal) => refusal.reason(),
        }
    }

    /// When it is worth another try, seconds.
    pub const fn retry_after_s(&self) -> u64 {
        match self {
            Self::Overloaded | Self::NoLeader => 1,
            Self::Timeout | Self::Indeterminate => 2,
            Self::NoPeer | Self::NotNow(_) | Self::Refused(_) => 5,
            Self::Pending => 10,
            Self::DiskFull => 30,
            Self::Full(_) | Self::Upgrading => 60,
            Self::TooManyTries(seconds) | Self::TooFast(seconds) => *seconds,
            Self::Denied(denial) => match denial.retry_after_s() {
                Some(seconds) => seconds,
                None => 60,
            },
        }
    }
}

/// Why a program is not served in a forum.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForumError {
    /// Its session may not read it, nor write in it.
    #[error(
        "this forum has a password, which this session has not given: programs give it with LogIn; hubctl shows only forums without one. \
         Or it is for the members of its site only, who need `sign_in` or a login of the staff"
    )]
    ShutOut,
    /// Its session may read it only.
    #[error("only its owners write in this forum")]
    ReadOnly,
    /// It was not served.
    #[error(transparent)]
    Unserved(#[from] CallError),
}

/// Why a picture is not taken.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UploadError {
    /// For whoever has sent it, in a sentence.
    #[error("{0}")]
    Refused(String),
    /// It was not served.
    #[error(transparent)]
    Unserved(#[from] CallError),
}

impl UploadError {
    /// The picture is good, but every peer that could take it is full.
    pub const NO_ROOM: Self = Self::Unserved(CallError::NotNow(
        "No machine that is connected has room for pictures at the moment: try again later.",
    ));

    /// The picture is good, but every peer that could take it is paused, or cannot write.
    pub const NO_STORAGE: Self = Self::Unserved(CallError::NO_STORAGE);

    /// It is refused for this reason.
    pub fn refused(why: impl Into<String>) -> Self {
        Self::Refused(why.into())
    }
}
