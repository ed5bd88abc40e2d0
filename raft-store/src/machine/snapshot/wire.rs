//! The messages that a snapshot is made of. Field numbers are for ever.

use bytes::Bytes;
use loop_proto::v1;
use prost::Message;

use super::{super::bounds::Bounds, clock::ClockFrame};

#[derive(Clone, PartialEq, Message)]
#[prost(skip_debug)]
pub(super) struct Head {
    #[prost(message, required, tag = "1")]
    pub bounds: BoundsFrame,
    #[prost(uint64, tag = "2")]
    pub now_ms: u64,
    #[prost(uint64, tag = "3")]
    pub next_message: u64,
    #[prost(uint64, tag = "4")]
    pub next_user: u64,
    #[prost(uint64, tag = "5")]
    pub directory_newest: u64,
    #[prost(uint64, tag = "6")]
    pub trimmed_through: u64,
    #[prost(uint64, tag = "7")]
    pub peers: u64,
    #[prost(uint64, tag = "8")]
    pub forums: u64,
    /// Open tasks at or below the trim point.
    #[prost(uint64, tag = "9")]
    pub trimmed_tasks: u64,
    #[prost(uint64, tag = "10")]
    pub records: u64,
    /// Ids of the records that are open tasks follow the records, packed.
    #[prost(uint64, tag = "11")]
    pub open_records: u64,
    #[prost(uint64, tag = "12")]
    pub answered: u64,
    #[prost(uint64, tag = "13")]
    pub proposals: u64,
    #[prost(uint64, tag = "14")]
    pub sessions: u64,
    #[prost(uint64, tag = "15")]
    pub durable_watermark: u64,
    #[prost(uint64, tag = "16")]
    pub invitations_open: u64,
    #[prost(uint64, tag = "17")]
    pub invitations_ended: u64,
    #[prost(uint64, tag = "18")]
    pub skew_ms: u64,
    #[prost(uint64, tag = "19")]
    pub open_messages: u64,
    #[prost(uint64, tag = "20")]
    pub next_forum: u64,
    #[prost(uint64, tag = "21")]
    pub content_files: u64,
    #[prost(bool, tag = "22")]
    pub founded: bool,
    /// The feature level; 0: the first.
    #[prost(uint32, tag = "23")]
    pub level: u32,
    #[prost(uint64, tag = "24")]
    pub uploads: u64,
    #[prost(uint64, tag = "25")]
    pub accounts: u64,
    #[prost(uint64, tag = "26")]
    pub aside: u64,
    /// Left out where none was ever due.
    #[prost(message, optional, tag = "27")]
    pub mail: Option<MailFrame>,
    /// Left out where there was never one.
    #[prost(message, optional, tag = "28")]
    pub join_codes: Option<JoinCodesFrame>,
    /// Forums of which messages are known.
    #[prost(uint64, tag = "29")]
    pub known: u64,
    /// Empty: none are.
    #[prost(bytes = "bytes", tag = "30")]
    pub fingerprint_key: Bytes,
    /// Left out before it is noted what is said.
    #[prost(message, optional, tag = "31")]
    pub last_said: Option<LastSaidFrame>,
    /// Left out before there are drafts.
    #[prost(message, optional, tag = "32")]
    pub recent_changes: Option<RecentChangesFrame>,
    #[prost(uint64, tag = "33")]
    pub site_entries: u64,
    #[prost(uint64, tag = "34")]
    pub tombstones: u64,
    #[prost(uint64, tag = "35")]
    pub authors: u64,
    /// Left out while the log's time has never jumped.
    #[prost(message, optional, tag = "36")]
    pub clock: Option<ClockFrame>,
    /// Empty before private rows are encrypted.
    #[prost(bytes = "bytes", tag = "37")]
    pub message_key: Bytes,
    /// These three are the fields of `OldPlaintext`.
    #[prost(bool, tag = "40")]
    pub has_old_users: bool,
    #[prost(uint64, tag = "41")]
    pub rewritten_at_ms: u64,
    #[prost(uint32, repeated, tag = "42")]
    pub plaintext_peers: Vec<u32>,
    #[prost(uint64, tag = "43")]
    pub edited_texts: u64,
    /// These three are the fields of `Reminders`.
    #[prost(uint32, repeated, tag = "44")]
    pub unreadable_forums: Vec<u32>,
    #[prost(uint64, repeated, tag = "45")]
    pub backups_ms: Vec<u64>,
    #[prost(uint64, tag = "46")]
    pub final_backup_ms: u64,
    #[prost(bool, tag = "47")]
    pub plugins_change_texts: bool,
    #[prost(bool, tag = "48")]
    pub is_open_by_choice: bool,
    /// The newest comes first.
    #[prost(bytes = "bytes", repeated, tag = "49")]
    pub former_message_keys: Vec<Bytes>,
    #[prost(message, optional, tag = "50")]
    pub secrets: Option<v1::Secrets>,
    #[prost(uint64, tag = "51")]
    pub site_extras: u64,
    #[prost(bool, tag = "60")]
    pub is_open_since_upgrade: bool,
    #[prost(message, optional, tag = "73")]
    pub configuration: Option<v1::Configuration>,
    #[prost(bool, tag = "74")]
    pub is_moving_in: bool,
}

/// Some tombstones, entries of the index of authors, or hashes of edited texts: two numbers of each.
#[derive(Clone, PartialEq, Message)]
pub(super) struct WordsFrame {
    #[prost(uint64, repeated, tag = "1")]
    pub words: Vec<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct RecentChangesFrame {
    /// Four numbers of each change: its record, its forum and message, its author and kind, its name.
    #[prost(fixed64, repeated, tag = "1")]
    pub changes: Vec<u64>,
    #[prost(uint64, tag = "2")]
    pub forgotten_through: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct LastSaidFrame {
    /// Five numbers of each message: its id, its forum, when it was shouted, its author, its hash; four bytes each, the least significant
    /// first.
    #[prost(bytes = "bytes", tag = "1")]
    pub messages: Bytes,
    #[prost(uint32, tag = "2")]
    pub forgotten_s: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct JoinCodesFrame {
    #[prost(message, repeated, tag = "1")]
    pub codes: Vec<JoinCodeFrame>,
    #[prost(uint32, tag = "2")]
    pub last: u32,
    #[prost(uint64, tag = "3")]
    pub last_hub: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct JoinCodeFrame {
    #[prost(uint32, tag = "1")]
    pub number: u32,
    #[prost(bytes = "bytes", tag = "2")]
    pub hash: Bytes,
    #[prost(string, tag = "3")]
    pub owner: String,
    #[prost(uint32, tag = "4")]
    pub uses: u32,
    #[prost(uint64, tag = "5")]
    pub made_at_ms: u64,
    #[prost(uint64, tag = "6")]
    pub expires_at_ms: u64,
    #[prost(bool, tag = "7")]
    pub revoked: bool,
    #[prost(uint32, repeated, tag = "8")]
    pub peers: Vec<u32>,
    /// 0: it is for peers.
    #[prost(uint64, tag = "9")]
    pub node_id: u64,
    #[prost(bytes = "bytes", optional, tag = "10")]
    pub claimant: Option<Bytes>,
}

/// Mail that is due.
#[derive(Clone, PartialEq, Message)]
pub(super) struct MailFrame {
    #[prost(message, repeated, tag = "1")]
    pub asked: Vec<AskedMailFrame>,
    #[prost(uint64, tag = "2")]
    pub last: u64,
    #[prost(uint64, tag = "3")]
    pub told_record: u64,
    #[prost(uint32, tag = "4")]
    pub told_user: u32,
    /// Empty: by nobody yet.
    #[prost(bytes = "bytes", tag = "5")]
    pub claimed_by: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct AskedMailFrame {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(message, required, tag = "2")]
    pub mail: v1::AskMail,
    #[prost(uint64, tag = "3")]
    pub asked_at_ms: u64,
}

macro_rules! bounds_frame {
    ($($tag:literal $field:ident: $kind:ident as $repr:ty,)* ; $($late_tag:literal $late:ident,)*) => {
        /// [`Bounds`], field by field.
        #[derive(Clone, PartialEq, Message)]
        pub(super) struct BoundsFrame {
            $(#[prost($kind, tag = $tag)] pub $field: $repr,)*
            // Left out while they are standard, so that earlier releases write the same bytes for the same state.
            $(#[prost(uint64, optional, tag = $late_tag)] pub $late: Option<u64>,)*
        }

        impl From<&Bounds> for BoundsFrame {
            fn from(bounds: &Bounds) -> Self {
                Self {
                    $($field: bounds.$field,)*
                    $($late: (bounds.$late != Bounds::STANDARD.$late).then_some(bounds.$late),)*
                }
            }
        }

        impl From<&BoundsFrame> for Bounds {
            fn from(frame: &BoundsFrame) -> Self {
                Self { $($field: frame.$field,)* $($late: frame.$late.unwrap_or(Self::STANDARD.$late),)* }
            }
        }
    };
}

bounds_frame! {
    "1" forums_max: uint64 as u64,
    "2" peers_max: uint64 as u64,
    "3" replicas_max: uint64 as u64,
    "4" open_tasks_max: uint64 as u64,
    "5" open_tasks_per_forum_max: uint64 as u64,
    "6" open_tasks_bytes_max: uint64 as u64,
    "7" request_bytes_max: uint64 as u64,
    "8" facts_bytes_max: uint64 as u64,
    "9" records_max: uint64 as u64,
    "10" records_bytes_max: uint64 as u64,
    "11" receipts_max: uint64 as u64,
    "12" receipts_bytes_max: uint64 as u64,
    "13" receipt_age_ms: uint64 as u64,
    "14" proposals_max: uint64 as u64,
    "15" proposal_age_ms: uint64 as u64,
    "16" sessions_max: uint64 as u64,
    "17" sessions_bytes_max: uint64 as u64,
    "19" session_age_ms: uint64 as u64,
    "22" message_id_first: uint32 as u32,
    "23" message_id_max: uint32 as u32,
    "24" user_id_first: uint32 as u32,
    "25" user_id_max: uint32 as u32,
    "26" forum_id_first: uint32 as u32,
    "27" invitations_open_max: uint64 as u64,
    "28" invitations_kept: uint64 as u64,
    "29" open_messages_max: uint64 as u64,
    "30" open_message_age_ms: uint64 as u64,
    "31" suspension_ms: uint64 as u64,
    "32" empty_forum_age_ms: uint64 as u64,
    ;
    "33" images_max,
    "34" user_images_max,
    "35" visitor_image_bytes_max,
    "36" account_image_bytes_max,
    "37" accounts_max,
    "38" fingerprints_max,
    "39" published_files_max,
    "40" drafting,
    "41" sites_max,
    "42" sites_bytes_max,
    "43" erase_within_ms,
    "44" tombstones_max,
    "45" authors_max,
    "46" subscribers_max,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PeerFrame {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(bytes = "bytes", tag = "3")]
    pub secret_hash: Bytes,
    #[prost(string, tag = "4")]
    pub owner: String,
    #[prost(string, tag = "5")]
    pub network: String,
    #[prost(uint64, tag = "6")]
    pub registered_at_ms: u64,
    /// A [`v1::PeerState`].
    #[prost(int32, tag = "7")]
    pub state: i32,
    #[prost(message, required, tag = "8")]
    pub attendance: AttendanceFrame,
    #[prost(uint64, optional, tag = "9")]
    pub doubted_at_ms: Option<u64>,
    #[prost(message, optional, tag = "10")]
    pub breach: Option<BreachFrame>,
    #[prost(bytes = "bytes", optional, tag = "11")]
    pub next_secret: Option<Bytes>,
    #[prost(uint64, optional, tag = "12")]
    pub renewed_at_ms: Option<u64>,
    #[prost(uint64, optional, tag = "13")]
    pub by_token_ms: Option<u64>,
    #[prost(bool, tag = "14")]
    pub keeps_outdated: bool,
    /// 0: of none.
    #[prost(uint64, tag = "15")]
    pub anchor_of: u64,
    #[prost(bool, tag = "16")]
    pub is_entrusted: bool,
    #[prost(message, optional, tag = "17")]
    pub facts: Option<v1::PeerFacts>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct BreachFrame {
    #[prost(uint32, tag = "1")]
    pub count: u32,
    #[prost(uint32, tag = "2")]
    pub rule: u32,
    #[prost(uint64, tag = "3")]
    pub at_ms: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct AttendanceFrame {
    #[prost(bool, tag = "1")]
    pub connected: bool,
    #[prost(uint64, tag = "2")]
    pub since_ms: u64,
    #[prost(uint64, tag = "3")]
    pub present_ms: u64,
    #[prost(uint64, tag = "4")]
    pub absent_ms: u64,
    #[prost(uint64, tag = "5")]
    pub absence_ms: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ForumFrame {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
    #[prost(uint32, tag = "3")]
    pub primary: u32,
    #[prost(message, repeated, tag = "4")]
    pub replicas: Vec<ReplicaFrame>,
    #[prost(uint64, tag = "5")]
    pub newest_record: u64,
    #[prost(uint64, tag = "6")]
    pub tasks_appended: u64,
    #[prost(uint64, tag = "7")]
    pub opened_at_ms: u64,
    #[prost(uint32, optional, tag = "8")]
    pub replicas_wanted: Option<u32>,
    #[prost(uint32, tag = "9")]
    pub id: u32,
    #[prost(uint64, tag = "11")]
    pub messages_ever: u64,
    /// The finished messages, while there never were many.
    #[prost(uint32, repeated, tag = "12")]
    pub messages: Vec<u32>,
    /// There were too many at once to list them.
    #[prost(bool, tag = "13")]
    pub many_messages: bool,
    #[prost(uint64, optional, tag = "14")]
    pub empty_since_ms: Option<u64>,
    #[prost(uint64, optional, tag = "15")]
    pub waits_since: Option<u64>,
    #[prost(uint64, optional, tag = "16")]
    pub newest_facts: Option<u64>,
    /// 0: nobody.
    #[prost(uint32, tag = "17")]
    pub owner: u32,
    /// Empty: none.
    #[prost(string, tag = "18")]
    pub password: String,
    #[prost(uint32, tag = "19")]
    pub passwords: u32,
    /// 0: none.
    #[prost(uint32, tag = "20")]
    pub group_user: u32,
    #[prost(bool, tag = "21")]
    pub assisted: bool,
    #[prost(bool, tag = "22")]
    pub writable: bool,
    #[prost(message, optional, tag = "23")]
    pub gap: Option<GapFrame>,
    /// These four are the fields of `RowForms`.
    #[prost(uint64, tag = "24")]
    pub plain_with_recipient: u64,
    #[prost(uint64, tag = "25")]
    pub plain_without_recipient: u64,
    #[prost(uint64, tag = "26")]
    pub plain_while_confined: u64,
    #[prost(uint32, tag = "27")]
    pub encrypted: u32,
    #[prost(message, optional, tag = "30")]
    pub subscribers: Option<v1::ForumSubscribers>,
    #[prost(uint32, tag = "31")]
    pub claim: u32,
    #[prost(uint32, tag = "32")]
    pub claimant: u32,
    #[prost(bool, optional, tag = "33")]
    pub read_only: Option<bool>,
    #[prost(bool, tag = "34")]
    pub moved_in: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct GapFrame {
    #[prost(uint64, tag = "1")]
    pub record: u64,
    #[prost(uint64, tag = "2")]
    pub since_ms: u64,
    #[prost(uint64, optional, tag = "3")]
    pub missing: Option<u64>,
    /// Donors of either kind.
    #[prost(uint32, repeated, tag = "4")]
    pub complete: Vec<u32>,
    #[prost(uint32, repeated, tag = "5")]
    pub partial: Vec<u32>,
    #[prost(bool, tag = "6")]
    pub covered: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ReplicaFrame {
    #[prost(uint32, tag = "1")]
    pub peer: u32,
    #[prost(oneof = "RoleFrame", tags = "2, 3, 4")]
    pub role: Option<RoleFrame>,
    #[prost(bool, tag = "5")]
    pub unconfirmed: bool,
    #[prost(uint64, tag = "6")]
    pub confirmed_at_ms: u64,
    /// 0: it is not known to lack any.
    #[prost(uint64, tag = "7")]
    pub lacks_from: u64,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(super) enum RoleFrame {
    /// The epoch it was admitted under.
    #[prost(uint64, tag = "2")]
    Serving(u64),
    /// Its `peer_id` is left out: the replica has it.
    #[prost(message, tag = "3")]
    Joining(v1::JoiningReplica),
    #[prost(message, tag = "4")]
    Draining(DrainingFrame),
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct DrainingFrame {
    #[prost(uint64, tag = "1")]
    pub since_record: u64,
    #[prost(uint32, tag = "2")]
    pub successor: u32,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct InvitationFrame {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(uint32, tag = "2")]
    pub forum: u32,
    #[prost(uint32, tag = "3")]
    pub source: u32,
    #[prost(uint32, tag = "4")]
    pub target: u32,
    /// 0: none.
    #[prost(uint32, tag = "5")]
    pub replaces: u32,
    /// A [`v1::InvitationCause`].
    #[prost(int32, tag = "6")]
    pub cause: i32,
    /// A [`v1::InvitationStatus`].
    #[prost(int32, tag = "7")]
    pub status: i32,
    /// A [`v1::RejectReason`].
    #[prost(int32, tag = "8")]
    pub reason: i32,
    #[prost(uint64, tag = "9")]
    pub invited_at_ms: u64,
    #[prost(uint64, tag = "10")]
    pub changed_at_ms: u64,
    /// 0: none.
    #[prost(uint64, tag = "11")]
    pub cut_over_at: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct OpenFrame {
    #[prost(uint64, repeated, tag = "1")]
    pub tasks: Vec<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct AnsweredFrame {
    #[prost(bytes = "bytes", tag = "1")]
    pub request: Bytes,
    #[prost(uint64, tag = "2")]
    pub task: u64,
    #[prost(uint32, tag = "3")]
    pub forum: u32,
    #[prost(uint32, optional, tag = "4")]
    pub message: Option<u32>,
    #[prost(uint32, tag = "5")]
    pub peer: u32,
    #[prost(uint64, tag = "6")]
    pub record: u64,
    #[prost(bytes = "bytes", tag = "7")]
    pub proposal: Bytes,
    #[prost(uint64, tag = "8")]
    pub at_ms: u64,
    #[prost(message, required, tag = "9")]
    pub receipt: v1::Receipt,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ProposalFrame {
    #[prost(bytes = "bytes", tag = "1")]
    pub id: Bytes,
    #[prost(uint64, tag = "2")]
    pub at_ms: u64,
    /// The forum.
    #[prost(uint32, tag = "3")]
    pub subject: u32,
    #[prost(oneof = "MadeFrame", tags = "6, 7, 8, 9")]
    pub made: Option<MadeFrame>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(super) enum MadeFrame {
    #[prost(uint64, tag = "6")]
    Move(u64),
    #[prost(uint64, tag = "7")]
    Invited(u64),
    #[prost(uint64, tag = "8")]
    Restarted(u64),
    #[prost(uint64, tag = "9")]
    Audited(u64),
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SessionFrame {
    #[prost(uint64, tag = "1")]
    pub stored_at_ms: u64,
    #[prost(message, required, tag = "2")]
    pub record: v1::SessionRecord,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct OpenMessageFrame {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(uint32, tag = "2")]
    pub forum: u32,
    #[prost(uint32, optional, tag = "3")]
    pub author: Option<u32>,
    #[prost(string, tag = "4")]
    pub address: String,
    #[prost(uint64, tag = "5")]
    pub at_ms: u64,
    /// Nobody came back to it in time.
    #[prost(bool, tag = "6")]
    pub lapsed: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct AccountFrame {
    #[prost(string, tag = "1")]
    pub email: String,
    #[prost(uint32, tag = "2")]
    pub user: u32,
    #[prost(string, tag = "3")]
    pub password: String,
    #[prost(uint32, tag = "4")]
    pub passwords: u32,
    #[prost(uint64, tag = "5")]
    pub opened_at_ms: u64,
    #[prost(bool, tag = "6")]
    pub confirmed: bool,
    #[prost(string, tag = "7")]
    pub name: String,
    #[prost(string, tag = "8")]
    pub language: String,
}

/// So many records of the forum follow.
#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct AsideFrame {
    #[prost(uint32, tag = "1")]
    pub forum: u32,
    #[prost(uint64, tag = "2")]
    pub after: u64,
    #[prost(uint64, tag = "3")]
    pub records: u64,
}

/// What is known of a forum's messages.
#[derive(Clone, PartialEq, Message)]
pub(super) struct KnownFrame {
    #[prost(uint32, tag = "1")]
    pub forum: u32,
    #[prost(uint64, tag = "2")]
    pub changed_at: u64,
    /// When the newest message was shouted of which nothing is known; unset: there is none.
    #[prost(uint64, optional, tag = "3")]
    pub floor_s: Option<u64>,
    #[prost(uint32, tag = "4")]
    pub floor_id: u32,
    /// Three numbers of each message: when it was shouted, its id, its hash; four bytes each, the least significant first.
    #[prost(bytes = "bytes", tag = "5")]
    pub messages: Bytes,
    /// So many frames of the same kind follow, with nothing but older messages; the oldest first.
    #[prost(uint64, tag = "6")]
    pub older: u64,
}
