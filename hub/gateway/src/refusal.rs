//! Final refusals. Most of them keep something private from becoming public.

use std::fmt;

use http::StatusCode;
use tonic::Code;

/// Why a call is refused for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessRefusal {
    /// The forum's private site is gone.
    Closed,
    /// The call states a site that is unknown, or that the forum is not in.
    UnknownSite,
    /// The forum's name nearly begins with the id of a private site.
    MistypedSite,
    /// Others would have the same session, and so the same conversation.
    WeakSession,
    /// It answers a private message, and the hubs cannot tell whom the answer is for.
    PrivateReply,
    /// A plugin has hidden the message, or an erasure has withdrawn it.
    Hidden,
    /// Its idempotency key is that of another request.
    KeyReused,
    /// The session may not read the forum.
    ShutOut,
    /// The session has ended, so the author would be a new guest.
    SessionEnded,
    /// The recipient does not exist, or has no way left to read a message.
    NoRecipient,
    /// The recipient is only an address, which many sessions share.
    AddressOnly,
    /// The forum has no staff who would read the message.
    NoStaff,
    /// A desk's team writes where no visitor reads.
    NoVisitor,
    /// Somebody outside a desk's team writes to another visitor.
    NotOfTeam,
}

impl AccessRefusal {
    const ALL: [Self; 14] = [
        Self::Closed,
        Self::UnknownSite,
        Self::MistypedSite,
        Self::WeakSession,
        Self::PrivateReply,
        Self::Hidden,
        Self::KeyReused,
        Self::ShutOut,
        Self::SessionEnded,
        Self::NoRecipient,
        Self::AddressOnly,
        Self::NoStaff,
        Self::NoVisitor,
        Self::NotOfTeam,
    ];

    /// Returns a refusal that has this reason.
    pub fn of_reason(reason: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|refusal| refusal.reason() == reason)
    }

    /// Returns its status in HTTP and in gRPC. A reused key is a mistake in the request, and not a lack of rights.
    pub const fn statuses(self) -> (StatusCode, Code) {
        match self {
            Self::KeyReused => (StatusCode::UNPROCESSABLE_ENTITY, Code::InvalidArgument),
            Self::SessionEnded => (StatusCode::UNAUTHORIZED, Code::Unauthenticated),
            Self::NoRecipient => (StatusCode::NOT_FOUND, Code::NotFound),
            Self::AddressOnly => (StatusCode::BAD_REQUEST, Code::InvalidArgument),
            Self::NoStaff | Self::NoVisitor => (StatusCode::CONFLICT, Code::FailedPrecondition),
            _ => (StatusCode::FORBIDDEN, Code::PermissionDenied),
        }
    }

    /// One word for programs, as `forum.proto` lists them.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Closed | Self::UnknownSite | Self::MistypedSite => "CLOSED",
            Self::WeakSession => "WEAK_SESSION",
            Self::PrivateReply => "PRIVATE_REPLY",
            Self::Hidden => "HIDDEN",
            Self::KeyReused => "KEY_REUSED",
            Self::ShutOut => "FORUM_PASSWORD",
            Self::SessionEnded => "SESSION_ENDED",
            Self::NoRecipient => "NOT_FOUND",
            Self::AddressOnly => "INVALID_ARGUMENT",
            Self::NoStaff => "NO_STAFF",
            Self::NoVisitor => "NO_VISITOR",
            Self::NotOfTeam => "NOT_OF_TEAM",
        }
    }
}

impl std::error::Error for AccessRefusal {}

impl fmt::Display for AccessRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Closed => "this chat is closed",
            Self::UnknownSite => {
                "this chat is closed: the server has no such site, or the forum is not in it"
            }
            Self::MistypedSite => {
                "this chat is closed: a forum of a site is named by the site's exact id, a slash, and any name"
            }
            Self::WeakSession => {
                "others could guess this session, and read your conversation: get one from POST /api/v1/sessions"
            }
            Self::PrivateReply => {
                "a reply to this private or deleted message must name its recipient"
            }
            Self::Hidden => {
                "a filter of this forum has hidden the message, or it was deleted while it waited"
            }
            Self::KeyReused => {
                "this idempotency key was used for another request: give each request a key of its own"
            }
            Self::ShutOut => {
                "this forum has a password or is only for members: send a session that may read it in `ses`"
            }
            Self::SessionEnded => {
                "this session has ended: get a new one from POST /api/v1/sessions, and log in again if you have an account"
            }
            Self::NoRecipient => {
                "the recipient does not exist, or has left for good, so nobody would read this private message"
            }
            Self::AddressOnly => {
                "many visitors share this address: name the recipient in `whisper_to` as ADDRESS:USER_ID"
            }
            Self::NoStaff => {
                "this forum is in no site and has no subscribers, so nobody would read a message to its staff"
            }
            Self::NoVisitor => {
                "no visitor would get this message: at a desk, give the `user_id` of a conversation as `to`"
            }
            Self::NotOfTeam => {
                "only a desk's team can write to its visitors: log in as one of the team, or use a bot's token"
            }
        })
    }
}
