//! The five requests by which status judges whether the server works, and the words for those that fail.

use super::Kind;
use crate::v1;

/// Something that a visitor wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Request {
    /// The visitor reads a forum, with its images.
    Read,
    /// The visitor posts in a forum that exists.
    Post,
    /// The visitor writes the first message of a forum.
    NewForum,
    /// The visitor writes to a support desk for the first time.
    Conversation,
    /// The visitor uploads an image.
    Image,
}

/// How many of the requests of one kind fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// Every such request fails.
    All,
    /// It depends on the forum, the site or the size.
    Partial,
}

impl Request {
    /// All five, in the order in which status names them.
    pub const ALL: [Self; 5] = [Self::Read, Self::Post, Self::NewForum, Self::Conversation, Self::Image];

    /// Returns its name in answers and metrics.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Post => "post",
            Self::NewForum => "new_forum",
            Self::Conversation => "conversation",
            Self::Image => "image",
        }
    }

    /// Says that such requests fail because of a problem of this kind.
    pub fn refused(self, extent: Extent, kind: Kind) -> v1::RefusedRequest {
        v1::RefusedRequest {
            request: self.label().to_owned(),
            is_partial: extent == Extent::Partial,
            kind: kind.label().to_owned(),
        }
    }

    const fn words(self, is_partial: bool) -> &'static str {
        match (self, is_partial) {
            (Self::Read, false) => "read",
            (Self::Read, true) => "read some messages or images",
            (Self::Post, false) => "post",
            (Self::Post, true) => "post in some forums",
            (Self::NewForum, false) => "open a new forum",
            (Self::NewForum, true) => "open a new forum in some sites",
            (Self::Conversation, false) => "begin a conversation at a support desk",
            (Self::Conversation, true) => "begin a conversation at some support desks",
            (Self::Image, false) => "share an image",
            (Self::Image, true) => "share some images",
        }
    }
}

/// Returns one clause for each cause, such as "post or share an image, because a quota is used up". It follows "Visitors cannot".
pub fn refusals_in_words(refused: &[v1::RefusedRequest]) -> Vec<String> {
    let mut causes: Vec<&str> = Vec::new();
    for refusal in refused {
        if !causes.contains(&refusal.kind.as_str()) {
            causes.push(&refusal.kind);
        }
    }

    // A newer hub may name a request or a kind that this version does not know.
    let clause = |cause: &str| {
        let of_cause = refused.iter().filter(|refusal| refusal.kind == cause);
        let requests: Vec<&str> = of_cause.map(request_in_words).collect();
        let meaning = Kind::of_label(cause).map_or(cause, |kind| kind.meaning());
        match requests.split_last() {
            Some((last, others)) if !others.is_empty() => {
                format!("{} or {last}, because {meaning}", others.join(", "))
            }
            _ => format!("{}, because {meaning}", requests.concat()),
        }
    };
    causes.into_iter().map(clause).collect()
}

fn request_in_words(refusal: &v1::RefusedRequest) -> &str {
    let known = Request::ALL.into_iter().find(|request| request.label() == refusal.request);
    known.map_or(&refusal.request, |request| request.words(refusal.is_partial))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_with_the_same_cause_share_a_clause() {
        let refused = [
            Request::NewForum.refused(Extent::Partial, Kind::QuotaFull),
            Request::Conversation.refused(Extent::All, Kind::NoTrustedPeer),
            Request::Image.refused(Extent::All, Kind::NoTrustedPeer),
        ];
        let expected = [
            "open a new forum in some sites, because a quota is used up",
            "begin a conversation at a support desk or share an image, because no trusted peer takes new data",
        ];
        assert_eq!(refusals_in_words(&refused), expected);
    }
}
