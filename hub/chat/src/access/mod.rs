//! Who reaches which forum. Pure: it reads the state, whose `access` is the decision, and knows no rows but those it is given.

mod grant;
pub(crate) mod logout_keys;
pub(crate) mod logouts;
mod names;
mod new_forums;
mod replies;
mod resumption;
mod routing;
pub(crate) mod weak_sessions;

pub(crate) use grant::Grant;
pub(crate) use names::{is_mistyped_site, named_site};
pub(crate) use new_forums::check_new_forum;
pub(crate) use replies::{Original, is_shared_with, recipient_of_reply};
pub(crate) use resumption::{Resumed, Way, can_resume, pass_of, read_pass};
pub(crate) use routing::{Route, check_route, forum_of_recipient, own_forum, writes_note};
