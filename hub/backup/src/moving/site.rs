//! Makes the site of a move, or finds it, and puts the moved forums into it.

use std::collections::BTreeMap;

use futures::{StreamExt, stream};
use loop_admin::{Admin, AdminError};
use loop_atomjump::normalize;
use loop_proto::{
    ids::ForumKey,
    sites::check_prefix,
    v1::{self, NoArguments, site_request::Action},
};
use serde::Serialize;

use super::{journal::Sent, ledger::ForumMarks};

/// So many forums join at once, and share the hubs' rounds.
const JOINING_AT_ONCE: usize = 32;

/// What the operator has asked for. A later run needs none of it, because the journal has the site.
#[derive(Clone, Debug, Default)]
pub struct SiteWishes {
    /// This is the id of an existing site.
    pub site: Option<String>,
    /// This is the address of a new site's owner.
    pub owner: Option<String>,
    /// These are the origins of a new site's pages. The first one gives the site its name.
    pub websites: Vec<String>,
    /// The site gets all future forums whose names begin with one of these.
    pub prefixes: Vec<String>,
}

/// The site of a move.
#[derive(Debug, Default, Serialize)]
pub struct MovedSite {
    /// This is empty if a dry run has not made the site.
    pub id: String,
    /// This is what visitors see as the chat's title.
    pub name: String,
    /// The site has so many forums now.
    pub forums: u32,
    /// The site holds these prefixes.
    pub prefixes: Vec<String>,
    /// This is the address of its owner, or of whoever is to get a new site. An earlier run's site may have none yet.
    pub owner: Option<String>,
    /// The owner takes a new site with this link, unless their address is confirmed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub link: String,
    /// Each says why a forum could not join.
    pub left_out: Vec<String>,
}

async fn ask(admin: &Admin, site: &str, forum: String, action: Action) -> Result<v1::SiteReply, AdminError> {
    admin.site(v1::SiteRequest { site: site.to_owned(), forum, action: Some(action) }).await
}

fn name_of(site: &v1::SiteInfo) -> &str {
    site.settings.as_ref().map_or("", |settings| &settings.name)
}

fn owner_of(site: &v1::SiteInfo) -> Option<&str> {
    site.staff.iter().find(|member| member.role == "owner").map(|owner| owner.email.as_str())
}

impl SiteWishes {
    /// Returns whether the operator has asked for anything.
    pub(super) const fn is_empty(&self) -> bool {
        self.site.is_none() && self.owner.is_none() && self.prefixes.is_empty()
    }

    /// Returns the owner and the websites, if the operator has asked for a new site.
    pub(super) fn new_site(&self) -> Option<(String, Vec<String>)> {
        Some((self.owner.clone()?, self.websites.clone()))
    }

    fn new_name(&self) -> &str {
        let first = self.websites.first().map_or("", String::as_str);
        let host = first.split_once("://").map_or(first, |(_, rest)| rest);
        host.split('/').next().unwrap_or(host)
    }

    /// Returns whether an interrupted run may have made a site. Only an operator can make one that waits for its owner.
    fn may_have_made(&self, site: &v1::SiteInfo) -> bool {
        let wanted = self.owner.as_deref().and_then(normalize::address);
        let is_owners = owner_of(site).is_none_or(|owner| Some(owner) == wanted.as_deref());
        site.forums == 0 && name_of(site) == self.new_name() && is_owners
    }

    /// Refuses wishes that cannot be met, and notes an existing site in `sent`. Returns the site as it would be, without new forums.
    pub(super) async fn check(
        &self,
        admin: &Admin,
        sent: &mut Sent,
    ) -> Result<Option<MovedSite>, AdminError> {
        if self.is_empty() && sent.site.is_none() {
            return Ok(None);
        }
        let refuse = |why: String| Err(AdminError::Usage(why));
        if let Some(owner) = self.owner.as_ref().filter(|owner| normalize::address(owner).is_none()) {
            return refuse(format!("--owner needs an e-mail address, and {owner:?} is none"));
        }

        // The hubs check the rest, but only when the site is made, which is after the import.
        let is_odd = |website: &&String| {
            website.split_once("://").is_none_or(|(scheme, _)| !["http", "https"].contains(&scheme))
        };
        if let Some(website) = self.websites.iter().find(is_odd) {
            return refuse(format!(
                "--website needs an address that begins with https:// or http://, and {website:?} is none"
            ));
        }

        let sites = admin.site_list("", "", Action::ListSites).await?.sites;
        let with_id = |id: &String| sites.iter().find(|site| site.id == *id);
        let just_made = sites.iter().find(|site| sent.awaits_site && self.may_have_made(site));
        let remembered = sent.site.as_ref().and_then(with_id).or(just_made);
        let site = match (&self.site, remembered) {
            (Some(id), Some(other)) if other.id != *id => {
                return refuse(format!(
                    "an earlier run has put the forums into the site {}, and not into {id}",
                    other.id
                ));
            }
            (Some(id), _) => {
                Some(with_id(id).ok_or_else(|| AdminError::NotFound(format!("there is no site {id}")))?)
            }
            (None, remembered) => remembered,
        };
        let id = site.map(|site| site.id.clone());
        if std::mem::replace(&mut sent.site, id) != sent.site {
            sent.ledger.forums.values_mut().for_each(|forum| forum.has_joined = false);
        }
        if let Some(site) = site.filter(|_| self.owner.is_some() && self.new_site() != sent.site_made_for) {
            return refuse(format!(
                "an earlier run has put the forums into the site {0}, with another --owner or --website. Change these with `hubctl \
                 site transfer {0} EMAIL` and `hubctl site set {0} --origins URL`, and run this again without both options",
                site.id
            ));
        }
        if site.is_some_and(|site| site.desk) {
            return refuse("a support desk has only its visitors' own forums: name another site".to_owned());
        }
        if site.is_none() && self.owner.is_none() {
            let needs_site = "--prefix needs a site: add --owner and --website, or --site".to_owned();
            return if self.prefixes.is_empty() { Ok(None) } else { refuse(needs_site) };
        }

        let mut prefixes = site.map(|site| site.prefixes.clone()).unwrap_or_default();
        for prefix in &self.prefixes {
            if prefixes.contains(prefix) {
                continue;
            }
            check_prefix(prefix).map_err(|why| AdminError::Usage(why.to_owned()))?;
            let overlaps = |other: &String| other.starts_with(prefix) || prefix.starts_with(other);
            if let Some(other) = prefixes.iter().find(|other| overlaps(other)) {
                return refuse(format!(
                    "the prefix {prefix} overlaps {other}, and two prefixes cannot overlap"
                ));
            }
            if let Some(holder) = sites.iter().find(|site| site.prefixes.iter().any(overlaps)) {
                return refuse(format!(
                    "the prefix {prefix} overlaps one that the site {} holds. If an earlier run has made that site, name its --work-dir",
                    holder.id
                ));
            }
            prefixes.push(prefix.clone());
        }
        Ok(Some(MovedSite {
            id: sent.site.clone().unwrap_or_default(),
            name: site.map_or(self.new_name(), name_of).to_owned(),
            forums: site.map_or(0, |site| site.forums),
            owner: site.map_or(self.owner.as_deref(), owner_of).map(str::to_owned),
            prefixes,
            ..MovedSite::default()
        }))
    }

    /// Makes a new site. It follows the accounts, because its owner may have one of them.
    pub(super) async fn create(&self, admin: &Admin, site: &mut MovedSite) -> Result<(), AdminError> {
        let asked = v1::CreateSite {
            name: self.new_name().to_owned(),
            origins: self.websites.clone(),
            owner_email: self.owner.clone().unwrap_or_default(),
            ..Default::default()
        };
        let mut reply = ask(admin, "", String::new(), Action::Create(asked)).await?;
        site.id = reply.sites.pop().unwrap_or_default().id;
        site.link = reply.link;
        Ok(())
    }
}

async fn join(
    admin: &Admin,
    site: &str,
    forum_id: u32,
    ids_here: &BTreeMap<String, u32>,
) -> Result<(), AdminError> {
    let forum = format!("f{forum_id}");
    // The hubs would take the id for that forum's name.
    if ids_here.contains_key(&ForumKey::of_name(forum.as_bytes()).to_hex()) {
        let why =
            format!("another forum has the name {forum}, so give `hubctl site add-forum` this one's name");
        return Err(AdminError::Ambiguous(why));
    }
    ask(admin, site, forum, Action::AddForum(NoArguments {})).await.map(drop)
}

impl MovedSite {
    /// Gives the site its prefixes, and the forums that have not joined it yet and are still here.
    pub(super) async fn fill(
        &mut self,
        admin: &Admin,
        forums: &mut BTreeMap<String, ForumMarks>,
        ids_here: &BTreeMap<String, u32>,
    ) -> Result<(), AdminError> {
        for prefix in &self.prefixes {
            let asked = v1::NamePrefix { prefix: prefix.clone() };
            ask(admin, &self.id, String::new(), Action::AddPrefix(asked)).await?;
        }

        let id = &self.id;
        let due = forums
            .iter_mut()
            .filter(|(key, forum)| !forum.has_joined && ids_here.get(*key) == Some(&forum.id));
        let joining = due.map(|(_, forum)| async move {
            let reply = join(admin, id, forum.id, ids_here).await;
            (forum, reply)
        });
        let mut replies = stream::iter(joining).buffer_unordered(JOINING_AT_ONCE);
        while let Some((forum, reply)) = replies.next().await {
            match reply {
                Ok(()) => forum.has_joined = true,
                Err(
                    AdminError::Refused { message, .. }
                    | AdminError::NotFound(message)
                    | AdminError::Ambiguous(message),
                ) => {
                    self.left_out.push(format!("f{} is not in the site: {message}", forum.id));
                }
                Err(error) => return Err(error),
            }
        }

        let shown = ask(admin, id, String::new(), Action::Show(NoArguments {})).await?;
        self.forums = shown.sites.first().map_or(0, |site| site.forums);
        Ok(())
    }
}
