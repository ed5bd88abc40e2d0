//! Bugs this system could have, each to be switched on in a simulation to see whether its checks notice.
//!
//! Owns their names and the switch. A hook is one condition beside the line it breaks. Only the cargo feature
//! `breakages`, which nothing that ships turns on, compiles the switch in; without it [`Bug::is_on`] is constantly false
//! and the hooks are gone. Never knows what a hook does.

/// Defines [`Bug`], with the names and descriptions of its variants.
macro_rules! bugs {
    ($(#[doc = $about:literal] $variant:ident = $name:literal,)+) => {
        /// A bug that a simulation can switch on.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Bug {
            $(#[doc = $about] $variant,)+
        }

        impl Bug {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// Its name on a command line.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// What is wrong with it on, in one line.
            pub const fn about(self) -> &'static str {
                match self {
                    $(Self::$variant => $about.trim_ascii(),)+
                }
            }

            /// The one of that name.
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|bug| bug.name() == name)
            }
        }
    };
}

bugs! {
    /// A hub answers a browser as soon as a peer has answered, committed or not.
    AckBeforeCommit = "ack-before-commit",
    /// A peer saves its cursor first and the rows later.
    CursorBeforeData = "cursor-before-data",
    /// A peer saves rows first and its cursor later.
    FactsWithoutCursor = "facts-without-cursor",
    /// An answer is taken from whoever sends it, under whichever epoch.
    EpochUnchecked = "epoch-unchecked",
    /// A forum gets another primary under the same epoch.
    EpochNotRaised = "epoch-not-raised",
    /// The log is trimmed without waiting for peers to which a copy is on its way.
    TrimPastSeeding = "trim-past-seeding",
    /// The machine takes facts without asking whether they can follow from their task.
    ConformUnchecked = "conform-unchecked",
    /// Rows of a kind or number that a request cannot change are taken.
    KindUnchecked = "kind-unchecked",
    /// An answer's rows of another forum are taken.
    ForumUnchecked = "forum-unchecked",
    /// A message that is not the task's own is taken.
    MessageUnchecked = "message-unchecked",
    /// A message whose author, time, state or recipient is not the request's is taken.
    ColumnsUnchecked = "columns-unchecked",
    /// A message that says something else than its request is taken.
    TextUnchecked = "text-unchecked",
    /// A message at a place that is none is taken.
    PlaceUnchecked = "place-unchecked",
    /// A session is changed as an answer says, whatever the request asks for.
    SessionUnchecked = "session-unchecked",
    /// A receipt that does not tell what was changed is taken.
    ReceiptUnchecked = "receipt-unchecked",
    /// An answer that stores nothing and says that it did is taken.
    MissingUnchecked = "missing-unchecked",
    /// Whoever says that a message repeats another one is believed.
    RepetitionBelieved = "repetition-believed",
    /// Whoever says that only some may write in a forum is believed.
    RefusalBelieved = "refusal-believed",
    /// Whoever leaves a message where it is that its author has deleted is believed.
    RemovalPassedOver = "removal-passed-over",
    /// A message that was sent is hidden when it is said late that its author has stopped typing.
    FinishedHidden = "finished-hidden",
    /// A hub's window passes over some of the log.
    WindowMissesFacts = "window-misses-facts",
    /// What one peer sends of a forum is shown, whatever the others have.
    OneOpinion = "one-opinion",
    /// A session that is given its user is kept by no hub.
    ForgottenSession = "forgotten-session",
    /// A commit that is sent again is a new commit.
    DuplicateOnResend = "duplicate-on-resend",
    /// A replica on its way serves after a fixed time, wherever it is in the log.
    CutOverByWallClock = "cut-over-by-wall-clock",
    /// The Raft log says that it is on disk without a sync.
    LostSync = "lost-sync",
    /// A hub's vote is not written down.
    VoteNotDurable = "vote-not-durable",
    /// A hub that starts from a snapshot gives out message ids from the first one again.
    IdReuseAfterFailover = "id-reuse-after-failover",
    /// A snapshot leaves out which requests were answered.
    SnapshotForgetsRequests = "snapshot-forgets-requests",
    /// A snapshot leaves out the sessions.
    SnapshotForgetsSessions = "snapshot-forgets-sessions",
    /// The log's time is the newest leader's clock, even if it is behind.
    TimeFalls = "time-falls",
    /// A write cut short by a power cut is taken for a whole one.
    TornWriteTaken = "torn-write-taken",
    /// A replica answers a read from what it has, without waiting for what was acknowledged before.
    UnfencedRead = "unfenced-read",
    /// A leader vouches for reads without asking whether it still leads.
    UnconfirmedLead = "unconfirmed-lead",
    /// A new leader does not bring to an end what was under way before its election.
    EffectLostAtElection = "effect-lost-at-election",
    /// A change of the hubs whose leader is lost between its two steps stays half done.
    ChangeHalfDone = "change-half-done",
    /// A peer that comes back is fed what is new from then on, not what it missed.
    FeedSkipsToLive = "feed-skips-to-live",
    /// A peer for which the log was trimmed too far keeps serving forums of which it misses records.
    GapForgotten = "gap-forgotten",
    /// What was staged while a copy was on its way is not written on top of it.
    StagedFactsDropped = "staged-facts-dropped",
    /// The machine lets a copy be taken away without asking whether others are left.
    LastCopyRemoved = "last-copy-removed",
    /// A copy that is outdated goes where it cannot be brought up to date at once.
    OutdatedLetGo = "outdated-let-go",
    /// A copy that lacks records comes to serve, and counts as complete.
    GapNotNoted = "gap-not-noted",
    /// A forum with messages is closed as one that is empty.
    FullForumClosed = "full-forum-closed",
    /// Raft's streams and heartbeats must be answered within 37.5 ms, however far away a hub is.
    RackDeadline = "rack-deadline",
    /// A leader without a majority keeps sending heartbeats, so the hubs that it reaches vote for nobody else.
    NoQuorumProbe = "no-quorum-probe",
    /// Health asks whether hubs answer, not whether messages get through.
    HealthByPing = "health-by-ping",
    /// A replaced copy is let go as soon as its successor serves, confirmed or not.
    ReplacedLetGoEarly = "replaced-let-go-early",
    /// A new peer's copies count from the first moment.
    NewcomerCounts = "newcomer-counts",
    /// What was known of a peer's absence is forgotten with the leader.
    AttendanceForgotten = "attendance-forgotten",
    /// A forum with one live copy left waits its turn among the others.
    LastCopyWaits = "last-copy-waits",
    /// A replaced copy is not taken back when its successor goes away.
    NotReinstated = "not-reinstated",
    /// Where no confirmed copy is left, the first one whose peer reports a digest is confirmed.
    FirstDigestWins = "first-digest-wins",
    /// A draft is taken while earlier tasks of its forum wait for a peer that is there.
    DraftPassesTasks = "draft-passes-tasks",
    /// A draft passes the tasks of absent peers, and what these have executed before it is still taken.
    DraftKeepsEpoch = "draft-keeps-epoch",
    /// A banned person is admitted.
    BanIgnored = "ban-ignored",
    /// A deletion of all that somebody has written ends with the hub that has begun it.
    PurgeNotResumed = "purge-not-resumed",
    /// A deleted message is shown if a copy that has missed the deletion sends it.
    TombstonesIgnored = "tombstones-ignored",
    /// A draft is taken although its session has changed since.
    DraftIgnoresSession = "draft-ignores-session",
    /// A draft is taken although its message has changed since.
    DraftIgnoresMessage = "draft-ignores-message",
    /// A draft is taken although its forum's row or subscribers have changed since.
    DraftIgnoresForum = "draft-ignores-forum",
    /// A draft is taken although others have taken or left its author's name since.
    DraftIgnoresNames = "draft-ignores-names",
    /// A jump of the hubs' clocks counts as time that has passed.
    JumpBelieved = "jump-believed",
    /// A new copy is confirmed because it equals its source, whatever the fingerprints say.
    SeedUnchecked = "seed-unchecked",
    /// Background checks find a damaged copy, and leave it as it is.
    DamageLeft = "damage-left",
    /// A client that comes back with its cursor is not told of deletions.
    RemovalsUnreplayed = "removals-unreplayed",
    /// Events of private messages go to every reader.
    EventsUnfiltered = "events-unfiltered",
    /// Any peer is invited to a confined forum.
    ConfinementIgnored = "confinement-ignored",
    /// The archive leaves out confined forums.
    ConfinedUnarchived = "confined-unarchived",
    /// A new generation of the archive lacks the entries that were committed while it was written.
    ArchiveSkipsEntries = "archive-skips-entries",
    /// The old generation of the archive is deleted before the new one is complete.
    ArchiveDeletedEarly = "archive-deleted-early",
    /// A new generation of the archive reuses the rows of forums that have changed.
    ArchiveReusesStale = "archive-reuses-stale",
    /// A server that was recovered from its archive goes on with the next ids.
    IdsReusedAfterLoss = "ids-reused-after-loss",
    /// A peer deletes an evicted file although another image with the same bytes counts on it.
    SharedFileReleased = "shared-file-released",
    /// A peer that is short of space gives up a copy although too few others stay.
    EvictedTooEarly = "evicted-too-early",
    /// An archive-only peer does not get what only volunteers hold.
    VolunteerDataUnarchived = "volunteer-data-unarchived",
    /// Status counts on a volunteer's copy that is out of reach.
    AbsentCopyCounted = "absent-copy-counted",
    /// A recovered server drops an old message that was changed in the lost seconds.
    ChangedMessageLost = "changed-message-lost",
    /// A recovery prefers the archive of an abandoned recovery, without asking.
    AbandonedRecoveryWins = "abandoned-recovery-wins",
    /// Peers get the rows of private messages unencrypted.
    PrivateRowsPlain = "private-rows-plain",
    /// A private post whose draft is out of date becomes a task for a peer.
    PrivateTaskOpened = "private-task-opened",
    /// After a confinement has ended, volunteers get the forum before its private messages are encrypted.
    PlainCopyReleased = "plain-copy-released",
    /// A rotation leaves the key of private messages as it is.
    RotationKeepsKey = "rotation-keeps-key",
    /// A rotation forgets the former keys of private messages.
    FormerKeyDropped = "former-key-dropped",
    /// Status asks where a new forum could go without regard to confinement.
    StatusIgnoresConfinement = "status-ignores-confinement",
    /// Status asks the peers whether they would take something, and not the log.
    StatusIgnoresQuotas = "status-ignores-quotas",
    /// Status reports a refusal of images as soon as any peer is paused.
    StatusCriesWolf = "status-cries-wolf",
    /// The leader waits for ever for a follower that takes entries and never answers.
    StalledStreamKept = "stalled-stream-kept",
}

impl Bug {
    /// Switches a bug on for this thread, and the previous one off.
    #[cfg(feature = "breakages")]
    pub fn switch_on(bug: Option<Self>) {
        ON.set(bug);
    }

    /// Returns whether this bug is switched on for this thread.
    #[cfg(feature = "breakages")]
    pub fn is_on(self) -> bool {
        ON.get() == Some(self)
    }

    /// Returns false, because the switch is not compiled in.
    #[cfg(not(feature = "breakages"))]
    pub const fn is_on(self) -> bool {
        false
    }
}

#[cfg(feature = "breakages")]
thread_local! {
    static ON: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_breakage_is_found_by_its_own_name_and_says_what_it_breaks() {
        let names: BTreeSet<&str> = Bug::ALL.iter().map(|breakage| breakage.name()).collect();
        assert_eq!(names.len(), Bug::ALL.len());
        for breakage in Bug::ALL {
            let kebab = |c: char| c.is_ascii_lowercase() || c == '-';
            assert!(breakage.name().chars().all(kebab), "{}", breakage.name());
            assert_eq!(Bug::from_name(breakage.name()), Some(*breakage));
            assert!(breakage.about().ends_with('.') && !breakage.about().contains('\n'));
        }
        assert_eq!(Bug::from_name("nothing"), None);
    }

    #[cfg(feature = "breakages")]
    #[test]
    fn one_is_on_at_a_time_and_none_unless_somebody_says_so() {
        let on = || Bug::ALL.iter().copied().filter(|breakage| breakage.is_on()).collect::<Vec<_>>();
        assert!(on().is_empty());
        for breakage in Bug::ALL {
            Bug::switch_on(Some(*breakage));
            assert_eq!(on(), [*breakage]);
        }
        Bug::switch_on(None);
        assert!(on().is_empty());
    }
}
