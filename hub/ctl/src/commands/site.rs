//! `hubctl site`: turns each command into a request of `sites.proto`.

use std::io::{Read, Write};

use loop_admin::AdminError;
use loop_proto::v1::{self, ListPage, NoArguments, site_request::Action};

use super::environment::Run;
use crate::{
    args::site::{BanUser, Conversations, SiteCommand, SiteUser},
    view::{SiteList, SiteView},
};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn site(&mut self, command: &SiteCommand) -> Result<(), AdminError> {
        use SiteCommand as C;
        let address = |email: &String| v1::AccountAddress { email: email.clone() };
        let item = |id: &String| v1::InboxItemId { id: id.clone() };
        let prefix = |prefix: &String| v1::NamePrefix { prefix: prefix.clone() };
        let (site, forum, action) = match command {
            C::List => {
                return self.list_of_site("", Action::ListSites, |all| SiteList::Sites(all.sites)).await;
            }
            C::Forums(site) => {
                return self
                    .list_of_site(&site.id, Action::ListForums, |all| SiteList::Forums(all.forums))
                    .await;
            }
            C::Inbox(site) => {
                return self
                    .list_of_site(&site.id, Action::ListInbox, |all| SiteList::Inbox(all.inbox))
                    .await;
            }
            C::Bans(site) => {
                return self.list_of_site(&site.id, Action::ListBans, |all| SiteList::Bans(all.bans)).await;
            }
            C::Log(site) => {
                return self.list_of_site(&site.id, Action::ListLog, |all| SiteList::Log(all.log)).await;
            }
            C::Enable => return self.site_policy((Some(true), None, None), None).await,
            C::Policy { enabled, creators, sites_only, privacy_url } => {
                return self
                    .site_policy((*enabled, creators.clone(), *sites_only), privacy_url.clone())
                    .await;
            }
            C::Create { name, owner, origins, confined, members_only, desk } => {
                let confinement = v1::Confinement { confined: *confined, members_only: *members_only };
                let confinement = (*confined || *members_only).then_some(confinement);
                let (name, origins, owner_email) = (name.clone(), origins.clone(), owner.clone());
                let site = v1::CreateSite { name, origins, owner_email, confinement, desk: *desk };
                (&String::new(), "", Action::Create(site))
            }
            C::Show(site) => return self.show_site(&site.id).await,
            C::Set(set) => return self.set_site((**set).clone()).await,
            C::Transfer(to) => (&to.site, "", Action::Transfer(address(&to.email))),
            C::AddModerator(who) => (&who.site, "", Action::AddModerator(address(&who.email))),
            C::Invite(site) => (&site.id, "", Action::InviteModerator(NoArguments {})),
            C::RemoveModerator(who) => {
                (&who.site, "", Action::RemoveModerator(v1::SiteUser { user_id: who.user }))
            }
            C::AddForum(forum) => (&forum.site, forum.name.as_str(), Action::AddForum(NoArguments {})),
            C::RemoveForum(forum) => (&forum.site, forum.name.as_str(), Action::RemoveForum(NoArguments {})),
            C::AddPrefix(asked) => (&asked.site, "", Action::AddPrefix(prefix(&asked.prefix))),
            C::RemovePrefix(asked) => (&asked.site, "", Action::RemovePrefix(prefix(&asked.prefix))),
            C::Approve(held) => (&held.site, "", Action::Approve(item(&held.item))),
            C::Dismiss(any) => (&any.site, "", Action::Dismiss(item(&any.item))),
            C::Ban(asked) => (&asked.who.site, "", self.ban(asked).await?),
            C::Unban(who) => (&who.site, "", Action::Unban(v1::SiteUser { user_id: who.user })),
            C::RotateKey(site) => (&site.id, "", Action::RotateKey(NoArguments {})),
            C::RetireKey(site) => (&site.id, "", Action::RetireKey(NoArguments {})),
            C::DeleteMessages { who, yes } => {
                self.confirm_deletion(*yes)?;
                (
                    &who.site,
                    "",
                    Action::DeleteMessages(v1::DeleteMessages {
                        user_id: who.user,
                        also_user_ids: Vec::new(),
                    }),
                )
            }
            C::Remove { site, conversations, yes } => {
                if !yes {
                    let erased =
                        if *conversations == Some(Conversations::Erase) { "conversations, " } else { "" };
                    let warning = format!(
                        "This removes the site with its {erased}settings, bans, held messages and keys. It cannot be undone."
                    );
                    self.confirm(&warning, "remove")?;
                }
                let removal = match conversations {
                    Some(choice) => Action::RemoveDesk(v1::RemoveDesk {
                        keep_conversations: *choice == Conversations::Keep,
                    }),
                    None => Action::RemoveSite(NoArguments {}),
                };
                (&site.id, "", removal)
            }
        };
        let reply = self.ask_site(site, forum, action).await?;
        if matches!(command, C::Invite(_)) {
            return self.print(&SiteView::Invitation { link: reply.link });
        }
        if matches!(command, C::Create { .. }) {
            self.warn_of_refusals().await?;
        }
        self.print(&SiteView::from(reply))
    }

    pub(super) async fn ask_site(
        &self,
        site: &str,
        forum: &str,
        action: Action,
    ) -> Result<v1::SiteReply, AdminError> {
        self.admin
            .site(v1::SiteRequest { site: site.to_owned(), forum: forum.to_owned(), action: Some(action) })
            .await
    }

    pub(super) async fn list_of_site(
        &mut self,
        site: &str,
        action: fn(ListPage) -> Action,
        view: fn(v1::SiteReply) -> SiteList,
    ) -> Result<(), AdminError> {
        let all = self.admin.site_list(site, "", action).await?;
        self.print(&view(all))
    }

    async fn site_policy(
        &mut self,
        (enabled, creators, sites_only): (Option<bool>, Option<String>, Option<bool>),
        privacy_url: Option<String>,
    ) -> Result<(), AdminError> {
        let before =
            self.ask_site("", "", Action::ListSites(ListPage::default())).await?.policy.unwrap_or_default();
        let mut policy = v1::SitePolicy {
            is_default: before.is_default && creators.is_none() && sites_only.is_none(),
            enabled: enabled.unwrap_or(before.enabled),
            creators: creators.unwrap_or_else(|| before.creators.clone()),
            sites_only: sites_only.unwrap_or(before.sites_only),
            privacy_url: privacy_url.unwrap_or_else(|| before.privacy_url.clone()),
            closes_realtime: before.closes_realtime,
        };
        if policy != before {
            policy = self.ask_site("", "", Action::SetPolicy(policy.clone())).await?.policy.unwrap_or(policy);
        }
        self.print(&SiteView::Policy(policy))
    }

    /// This only serves a warning, so a failure does not stop the command.
    async fn user_info(&self, who: &SiteUser) -> v1::UserInfo {
        let shown = self.ask_site(&who.site, "", Action::ShowUser(v1::SiteUser { user_id: who.user })).await;
        shown.ok().and_then(|reply| reply.user).unwrap_or_default()
    }

    fn confirm_deletion(&mut self, is_confirmed: bool) -> Result<(), AdminError> {
        if is_confirmed {
            return Ok(());
        }
        self.confirm("This deletes all that the user has written in the site. It cannot be undone.", "delete")
    }

    async fn ban(&mut self, asked: &BanUser) -> Result<Action, AdminError> {
        if asked.address && self.user_info(&asked.who).await.is_address_shared {
            const WARNING: &str = "The site's staff have that address too. If a proxy hides visitors' addresses, this ban keeps everybody out.";
            // Scripts have never been asked.
            match self.env.asks {
                true => self.confirm(WARNING, "ban")?,
                false => _ = writeln!(self.env.err, "{WARNING}"),
            }
        }
        // A length of 0 would mean for good.
        let seconds =
            asked.length.map_or(0, |length| u32::try_from(length.as_secs()).unwrap_or(u32::MAX).max(1));
        Ok(Action::Ban(v1::BanUser {
            user_id: asked.who.user,
            mute: asked.mute,
            seconds,
            address: asked.address,
            delete_messages: false,
            also_user_ids: Vec::new(),
        }))
    }
}
