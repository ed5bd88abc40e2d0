//! Streams: a forum's events, a site's, AtomJump's list, and gRPC's bookmarks. Each says what it has to tell, and one loop drives them all.

mod bookmarks;
mod conversations;
mod follow;
mod forum;
mod same_user;
mod site;
mod watch;
