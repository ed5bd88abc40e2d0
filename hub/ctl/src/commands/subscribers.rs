//! `hubctl forum subscribers`: changes a forum's subscribers if it is asked to, and lists them.

use std::io::{Read, Write};

use loop_admin::AdminError;
use loop_proto::v1::{self, site_request::Action};

use super::environment::Run;
use crate::view::SiteList;

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn subscribers(
        &mut self,
        forum_id: u32,
        add: Option<&str>,
        remove: Option<&str>,
    ) -> Result<(), AdminError> {
        let forum = format!("f{forum_id}");
        if let Some(email) = add {
            let account = v1::AccountAddress { email: email.to_owned() };
            self.ask_site("", &forum, Action::AddSubscriber(account)).await?;
        }
        if let Some(who) = remove {
            let typed_id = who.trim_start_matches('u').parse().ok();
            let is_meant = |one: &v1::SubscriberInfo| {
                Some(one.user_id) == typed_id || !who.is_empty() && one.email.eq_ignore_ascii_case(who)
            };
            let found = self.all_subscribers(&forum).await?.into_iter().find(is_meant);
            let found =
                found.ok_or_else(|| AdminError::NotFound(format!("{who} is no subscriber of {forum}")))?;
            self.ask_site("", &forum, Action::RemoveSubscriber(v1::SiteUser { user_id: found.user_id }))
                .await?;
        }
        let all = self.all_subscribers(&forum).await?;
        self.print(&SiteList::Subscribers(all))
    }

    async fn all_subscribers(&self, forum: &str) -> Result<Vec<v1::SubscriberInfo>, AdminError> {
        Ok(self.admin.site_list("", forum, Action::ListSubscribers).await?.subscribers)
    }
}
