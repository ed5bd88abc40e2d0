//! Final refusals. Most of them keep something private from becoming public.

use http::StatusCode;
use tonic::Code;

use crate::errors::CallError;

/// Why a call is refused for good. Programs match on all variants of [`CallError`], so it travels as the text of [`CallError::NotNow`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
}

impl AccessRefusal {
    const ALL: [Self; 7] = [
        Self::Closed,
        Self::UnknownSite,
        Self::MistypedSite,
        Self::WeakSession,
        Self::PrivateReply,
        Self::Hidden,
        Self::KeyReused,
    ];

    /// The refusal that an error carries.
    pub fn of(error: &CallError) -> Option<Self> {
        Self::ALL.into_iter().find(|refusal| CallError::from(*refusal) == *error)
    }

    /// Returns a refusal that has this reason.
    #[doc(hidden)]
    pub fn of_reason(reason: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|refusal| refusal.reason() == reason)
    }

    /// Returns its status in HTTP and in gRPC. A reused key is a mistake in the request, and not a lack of rights.
    #[doc(hidden)]
    pub const fn statuses(self) -> (StatusCode, Code) {
        match self {
            Self::KeyReused => (StatusCode::UNPROCESSABLE_ENTITY, Code::InvalidArgument),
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
        }
    }
}

impl From<AccessRefusal> for CallError {
    fn from(refusal: AccessRefusal) -> Self {
        Self::NotNow(match refusal {
            AccessRefusal::Closed => "this chat is closed",
            AccessRefusal::UnknownSite => {
                "this chat is closed: the server has no such site, or the forum is not in it"
            }
            AccessRefusal::MistypedSite => {
                "this chat is closed: a forum of a site is named by the site's exact id, a slash, and any name"
            }
            AccessRefusal::WeakSession => {
                "others could guess this session, and read your conversation: get one from POST /api/v1/sessions"
            }
            AccessRefusal::PrivateReply => {
                "a reply to this private or deleted message must name its recipient"
            }
            AccessRefusal::Hidden => {
                "a filter of this forum has hidden the message, or it was deleted while it waited"
            }
            AccessRefusal::KeyReused => {
                "this idempotency key was used for another request: give each request a key of its own"
            }
        })
    }
}
