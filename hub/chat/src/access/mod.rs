//! Who reaches which forum. Pure: it reads the state, whose `access` is the decision, and knows no rows but those it is given.

mod grant;
mod names;
mod replies;
mod routing;

pub(crate) use grant::Grant;
pub(crate) use names::is_mistyped_site;
pub(crate) use replies::{Original, recipient_of_reply};
pub(crate) use routing::{
    can_resume, check_route, forum_of_recipient, key_in_site, own_forum, resumed_session,
};
