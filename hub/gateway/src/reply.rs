//! The replies to reads and to requests about sites. Each query has exactly one type of reply.

use bytes::Bytes;
use futures::stream::BoxStream;
use loop_atomjump::{Answer, Unread};
use loop_proto::v1;

use crate::messages::{Change, Downloaded, Events, Followed};

/// A type that a [`Reply`] can hold.
pub trait FromReply {
    /// Unwraps a reply.
    ///
    /// # Panics
    /// It panics if the reply belongs to another kind of query. No input of a client can cause that.
    fn from_reply(reply: Reply) -> Self;
}

macro_rules! replies {
    ($($variant:ident($type:ty),)*) => {
        /// What a hub replies to a [`Query`](crate::Query) or a [`SiteQuery`](crate::SiteQuery).
        pub enum Reply {
            $(
                #[doc = concat!("It holds a `", stringify!($type), "`.")]
                $variant($type),
            )*
        }

        $(
            impl FromReply for $type {
                fn from_reply(reply: Reply) -> Self {
                    let Reply::$variant(value) = reply else {
                        unreachable!(concat!("this query is answered with `Reply::", stringify!($variant), "`"))
                    };
                    value
                }
            }
        )*
    };
}

replies! {
    Page(v1::MessagePage),
    Bytes(Bytes),
    Latest(v1::ReadReply),
    Message(Box<v1::ChatMessage>),
    Search(Vec<v1::SearchPage>),
    Counts(Vec<v1::ForumCount>),
    Unread(Unread),
    Events(Events),
    Followed(Followed),
    Identity(v1::WhoAmIReply),
    Truth(bool),
    Answer(Answer),
    Changes(BoxStream<'static, Change>),
    Downloaded(Downloaded),
    Site(Box<v1::SiteReply>),
    Settings(Box<v1::Settings>),
}
