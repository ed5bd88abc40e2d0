//! Commands with the outcome each has when it is taken.

use loop_proto::v1::{self, command, outcome};

/// A change of what the hubs agree on.
pub trait Change {
    /// What it leads to when it is taken.
    type Outcome;

    /// The command that makes it.
    fn into_body(self) -> command::Body;

    /// The outcome in a committed answer that is no rejection; `None`: it is the answer to something else.
    fn outcome(kind: outcome::Kind) -> Option<Self::Outcome>;
}

/// Command → its outcome: protobuf has one `oneof` for all of them.
macro_rules! outcomes {
    ($($command:ident => $outcome:ident),* $(,)?) => {$(
        impl Change for v1::$command {
            type Outcome = v1::$outcome;

            fn into_body(self) -> command::Body {
                command::Body::$command(self)
            }

            fn outcome(kind: outcome::Kind) -> Option<v1::$outcome> {
                match kind {
                    outcome::Kind::$outcome(outcome) => Some(outcome),
                    _ => None,
                }
            }
        }
    )*};
}

outcomes! {
    OpenForum => ForumOpened,
    AppendTask => TaskAppended,
    RegisterPeer => PeerRegistered,
    InvitePeer => PeerInvited,
    AuditForum => ForumAudited,
    LogIn => SessionUser,
    Subscribe => SessionUser,
    StoreUpload => UploadStored,
    MakeJoinCode => JoinCodeMade,
    RegisterAnchor => PeerRegistered,
    MakeHubCode => JoinCodeMade,
    SignInUser => SessionUser,
}

impl Change for v1::archive_step::Step {
    type Outcome = ();

    fn into_body(self) -> command::Body {
        v1::backup_step::Step::Archive(v1::ArchiveStep { step: Some(self) }).into_body()
    }

    fn outcome(_: outcome::Kind) -> Option<()> {
        Some(())
    }
}

impl Change for v1::backup_step::Step {
    type Outcome = ();

    fn into_body(self) -> command::Body {
        command::Body::BackupStep(Box::new(v1::BackupStep { step: Some(self) }))
    }

    fn outcome(_: outcome::Kind) -> Option<()> {
        Some(())
    }
}

impl Change for v1::erasure_step::Step {
    type Outcome = ();

    fn into_body(self) -> command::Body {
        command::Body::ErasureStep(v1::ErasureStep { step: Some(self) })
    }

    fn outcome(_: outcome::Kind) -> Option<()> {
        Some(())
    }
}

impl Change for v1::extension::Command {
    type Outcome = ();

    fn into_body(self) -> command::Body {
        Self::into_body(self)
    }

    fn outcome(_: outcome::Kind) -> Option<()> {
        Some(())
    }
}

impl Change for v1::DraftTask {
    type Outcome = v1::TaskAppended;

    fn into_body(self) -> command::Body {
        command::Body::DraftTask(Box::new(self))
    }

    fn outcome(kind: outcome::Kind) -> Option<v1::TaskAppended> {
        <v1::AppendTask as Change>::outcome(kind)
    }
}

impl Change for v1::ScreenedTask {
    type Outcome = v1::TaskAppended;

    fn into_body(self) -> command::Body {
        command::Body::ScreenedTask(Box::new(self))
    }

    fn outcome(kind: outcome::Kind) -> Option<v1::TaskAppended> {
        <v1::AppendTask as Change>::outcome(kind)
    }
}

/// A command of which only matters that it is taken.
impl Change for command::Body {
    type Outcome = ();

    fn into_body(self) -> command::Body {
        self
    }

    fn outcome(_: outcome::Kind) -> Option<()> {
        Some(())
    }
}
