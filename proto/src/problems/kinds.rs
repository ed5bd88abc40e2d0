//! Declares each kind of problem once, with its usual urgency and remedy. Operators' programs rely on the labels, so these never change.

/// How soon an operator must act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// Something fails, or is at risk.
    Urgent,
    /// Nobody is harmed now.
    NotUrgent,
}

impl Urgency {
    /// Returns its name in answers and metrics.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Urgent => "urgent",
            Self::NotUrgent => "not_urgent",
        }
    }
}

macro_rules! kinds {
    ($($name:ident = $label:literal, $urgency:ident, $action:ident, $command:literal, $meaning:literal;)*) => {
        /// What is wrong.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $(#[doc = $meaning] $name,)*
        }

        impl Kind {
            /// All kinds.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns its name in answers and metrics.
            pub const fn label(self) -> &'static str {
                match self {
                    $(Self::$name => $label,)*
                }
            }

            /// Returns what it means, as a clause that can follow "because".
            pub const fn meaning(self) -> &'static str {
                match self {
                    $(Self::$name => $meaning,)*
                }
            }

            pub(super) const fn urgency(self) -> Urgency {
                match self {
                    $(Self::$name => Urgency::$urgency,)*
                }
            }

            pub(super) const fn action(self) -> Action {
                match self {
                    $(Self::$name => Action::$action,)*
                }
            }

            pub(super) const fn command(self) -> &'static str {
                match self {
                    $(Self::$name => $command,)*
                }
            }
        }
    };
}

kinds! {
    AwaitsRestore = "awaits_restore", Urgent, RestoreBackup, "hubctl restore DIR",
        "the server waits for a restore";
    NoMajority = "no_majority", Urgent, CheckHubs, "hubctl doctor",
        "no leader with a majority of hubs answers";
    CannotCommit = "cannot_commit", Urgent, CheckHubs, "hubctl hub list",
        "the hubs cannot store new writes";
    CatchingUp = "catching_up", Urgent, Wait, "",
        "this hub is still catching up";
    HubAway = "hub_away", Urgent, CheckHubs, "hubctl doctor",
        "a hub does not answer";
    HubLagging = "hub_lagging", Urgent, CheckHubs, "hubctl hub list",
        "a hub does not keep up with the leader";
    LinkDown = "link_down", Urgent, CheckHubs, "hubctl doctor",
        "a link between hubs is down";
    WrongSecret = "wrong_secret", Urgent, ChangeSettings, "",
        "a hub has another group secret";
    AwaitsHubs = "awaits_hubs", Urgent, CheckHubs, "hubctl hub list",
        "not all hubs have started or are upgraded";
    ClockWrong = "clock_wrong", NotUrgent, SetClock, "hubctl clock show",
        "a clock is wrong, or has jumped";
    DiskFull = "disk_full", Urgent, FreeDisk, "hubctl hub list",
        "too little disk space is left for the hubs";
    DiskLow = "disk_low", NotUrgent, FreeDisk, "hubctl hub list",
        "the disk of a hub is filling up";
    MemoryShort = "memory_short", NotUrgent, ChangeSettings, "",
        "a hub is short of memory";
    Overload = "overload", NotUrgent, CheckLimits, "hubctl limits",
        "a hub is overloaded";
    LogFull = "log_full", Urgent, CheckPeers, "hubctl peers",
        "the log is full of writes that peers have not taken";
    QuotaFull = "quota_full", Urgent, RaiseQuota, "hubctl bounds show",
        "a quota is used up";
    QuotaLow = "quota_low", NotUrgent, RaiseQuota, "hubctl bounds show",
        "a quota is nearly used up";
    IdsUsedUp = "ids_used_up", Urgent, MoveServer, "hubctl ids",
        "no ids are left";
    AnchorFailing = "anchor_failing", Urgent, ReadLog, "loop-hub doctor",
        "the built-in storage of a hub fails";
    NoPeer = "no_peer", Urgent, CheckPeers, "hubctl peers",
        "no peer is connected";
    NoPeerTakesData = "no_peer_takes_data", Urgent, CheckPeers, "hubctl peers",
        "no connected peer takes new data";
    NoTrustedPeer = "no_trusted_peer", Urgent, CheckPeers, "hubctl peers",
        "no trusted peer takes new data";
    PeersFull = "peers_full", Urgent, AddPeer, "hubctl invite",
        "peers have no disk space left";
    PeersFilling = "peers_filling", NotUrgent, AddPeer, "hubctl invite",
        "the disks of peers are filling up";
    PeerStalled = "peer_stalled", Urgent, CheckPeers, "hubctl peers",
        "a connected peer does not answer";
    PeerWithoutDatabase = "peer_without_database", Urgent, CheckPeers, "hubctl peers",
        "a peer cannot read its database";
    PeerCannotWrite = "peer_cannot_write", Urgent, CheckPeers, "hubctl peers",
        "a peer cannot write to its disk";
    PeerFolderDamaged = "peer_folder_damaged", NotUrgent, CheckPeers, "hubctl check",
        "a peer cannot repair a file that its next start needs";
    PeerAhead = "peer_ahead", NotUrgent, CheckPeers, "hubctl peers",
        "a peer has followed a newer copy of this server";
    PeerTrafficLimit = "peer_traffic_limit", NotUrgent, AddPeer, "hubctl invite",
        "a peer will soon pause at its limit of traffic";
    DrainStuck = "drain_stuck", NotUrgent, AddPeer, "hubctl plan",
        "no other peer can take over from a draining one";
    ForumsUnreachable = "forums_unreachable", Urgent, CheckForums, "hubctl forums --unhealthy",
        "all peers of some forums are away";
    ForumsBacklogged = "forums_backlogged", Urgent, CheckPeers, "hubctl tasks",
        "too many messages of some forums wait for their peers";
    ForumsWithGap = "forums_with_gap", Urgent, CheckForums, "hubctl forums --unhealthy",
        "some forums may lack messages";
    LastCopy = "last_copy", Urgent, CheckPlan, "hubctl plan",
        "some forums have only one live copy";
    TooFewCopies = "too_few_copies", NotUrgent, CheckPlan, "hubctl plan",
        "some forums have long had too few copies";
    FilesUnreachable = "files_unreachable", Urgent, CheckPeers, "hubctl peers",
        "all peers of some images or files are away";
    Damage = "damage", Urgent, RestoreBackup, "hubctl check",
        "some data has no good copy, or its copies differ";
    UnreadableMessages = "unreadable_messages", NotUrgent, GiveKey, "hubctl decrypt FILE",
        "some private messages cannot be decrypted";
    ErasureOverdue = "erasure_overdue", NotUrgent, CheckErasures, "hubctl erase wait",
        "deleted data is still in some files";
    ArchiveBehind = "archive_behind", Urgent, CheckArchive, "hubctl archive status",
        "the archive is not current";
    ArchiveIncomplete = "archive_incomplete", NotUrgent, AddPeer, "hubctl invite --archive-only",
        "the archive relies on volunteers who are offline";
    RotationUnfinished = "rotation_unfinished", Urgent, ReadLog, "hubctl rotate --all",
        "a rotation of the secrets has not finished";
    MoveUnfinished = "move_unfinished", NotUrgent, ReadLog, "hubctl move-in",
        "a move from an AtomJump server has not finished";
    FormerKey = "former_key", NotUrgent, CheckArchive, "hubctl archive status",
        "a former recovery key still opens some peers' archives";
    NewerData = "newer_data", NotUrgent, CheckArchive, "hubctl archive reclaim PEER",
        "a peer has data that a recovery has lost";
    BackupOverdue = "backup_overdue", NotUrgent, BackUp, "hubctl backup DIR",
        "the last backup is too old";
    DutyFailed = "duty_failed", NotUrgent, CheckDuties, "hubctl duties",
        "a background duty fails";
    DutyOverdue = "duty_overdue", NotUrgent, CheckDuties, "hubctl duties",
        "a background duty does not finish";
    Certificate = "certificate", Urgent, ReadLog, "loop-hub doctor",
        "browsers refuse the certificate, or soon will";
    Projection = "projection", Urgent, ChangeSettings, "hubctl projection status",
        "the SQL projection is not current";
    Other = "other", Urgent, ReadLog, "",
        "there is a problem without a kind of its own";
}

impl Kind {
    /// Returns the kind of this name, if this version knows it.
    pub fn of_label(label: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.label() == label)
    }
}

macro_rules! actions {
    ($($(#[$doc:meta])* $name:ident = $label:literal,)*) => {
        /// The first step against a problem. The dashboard chooses its button by this.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Action {
            $($(#[$doc])* $name,)*
        }

        impl Action {
            /// All actions.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns its name in answers.
            pub const fn label(self) -> &'static str {
                match self {
                    $(Self::$name => $label,)*
                }
            }
        }
    };
}

actions! {
    /// The problem ends by itself.
    Wait = "wait",
    /// The hub's log says more.
    ReadLog = "read_log",
    /// Change a hub's options, and restart it.
    ChangeSettings = "change_settings",
    /// Set the clock, or confirm its jump.
    SetClock = "set_clock",
    /// Free space on a hub's disk.
    FreeDisk = "free_disk",
    /// Raise a quota.
    RaiseQuota = "raise_quota",
    /// Plan for a new server.
    MoveServer = "move_server",
    /// Start or repair a hub, or the link to it.
    CheckHubs = "check_hubs",
    /// Look at what the hub refuses.
    CheckLimits = "check_limits",
    /// Bring a peer back, or give it room.
    CheckPeers = "check_peers",
    /// Let a paused or draining peer take data again.
    ResumePeer = "resume_peer",
    /// Invite another peer.
    AddPeer = "add_peer",
    /// Look at the forums that lack copies.
    CheckForums = "check_forums",
    /// Look at the moves that the leader plans.
    CheckPlan = "check_plan",
    /// Finish the erasures.
    CheckErasures = "check_erasures",
    /// Look at the copies of the archive.
    CheckArchive = "check_archive",
    /// Make a backup.
    BackUp = "back_up",
    /// Restore a backup.
    RestoreBackup = "restore_backup",
    /// Give the hubs the old server's key.
    GiveKey = "give_key",
    /// Look at the duty's last error.
    CheckDuties = "check_duties",
    /// Correct the mail settings, and send a test mail.
    TestMail = "test_mail",
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_lists_every_kind_and_action() {
        let reference = include_str!("../../../docs/reference/problems.md");
        for kind in Kind::ALL {
            let row = format!("| `{}` |", kind.label());
            let row = reference
                .lines()
                .find(|line| line.starts_with(&row))
                .unwrap_or_else(|| panic!("{row} is missing"));
            assert!(row.contains(&format!("| `{}` |", kind.action().label())), "{row}");
        }
        for action in Action::ALL {
            assert!(reference.contains(&format!("\n| `{}` |", action.label())), "{action:?}");
        }
    }
}
