//! The site in which a storm's visitors chat, and its removal.
//!
//! All that a storm leaves hangs on one account: it owns the site, the site has the forums, and the writers are users of the site's
//! single sign-on, whose sessions end with it. So any later run finds the leftovers on the hub, and no file has to survive a kill.
//! The site's name says on which machine its storm runs, because only that machine can tell whether the storm has ended.

use std::{fs, os::unix::fs::MetadataExt, rc::Rc};

use anyhow::{Context, Result, bail};
use data_encoding::BASE64URL_NOPAD;
use loop_admin::{Admin, AdminError};
use loop_net::io::Io;
use loop_proto::v1::{self, site_request::Action};
use ring::hmac;
use serde_json::json;

use super::browser::{Browser, Target};
use crate::machine;

/// No person has an address under `.invalid` (RFC 2606).
const OWNER: &str = "storm@loop-storm.invalid";
const TOKEN_VALID_S: u64 = 3600;

pub(super) struct Site {
    pub id: String,
    key: hmac::Key,
}

impl Site {
    /// The account is made at `target`, and the site through `admin`. So no load goes to a server whose admin token the caller lacks.
    pub async fn create(admin: &Admin, target: &Rc<Target>) -> Result<Self> {
        let mut owner = Browser::new(target, 0, "");
        let login = owner.call("login", Some(json!({"email": OWNER, "password": target.secret()}))).await;
        login.with_context(|| format!("no account could be made at {} (see --url)", target.url()))?;

        if let Err(AdminError::NotFound(_)) = admin.account(OWNER, 0, false).await {
            let erased = owner.call("site", Some(json!({"action": {"erase_self": {}}}))).await;
            let left = erased.map_or(format!("; the account {OWNER} is left there"), |_| String::new());
            bail!("{} is another server than that of the admin token: check --url{left}", target.url());
        }

        let create = v1::CreateSite { name: own_name(), owner_email: OWNER.to_owned(), ..Default::default() };
        let mut made = ask(admin, "", Action::Create(create)).await?;
        let site = made.sites.pop().context("the hub has made no site")?;
        let accept = json!({"site": site.id, "action": {"accept_invitation": {"token": made.token}}});
        owner.call("site", Some(accept)).await.context("the account could not take its site")?;

        // The budget for newcomers would hold back the writers' first messages.
        let settings = v1::SettingsChange { allow_floods: Some(true), ..Default::default() };
        ask(admin, &site.id, Action::ChangeSettings(settings)).await?;
        let key = site.keys.first().context("the site has no key")?;
        Ok(Self { key: hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), id: site.id })
    }

    /// A token of single sign-on.
    pub fn token(&self, name: &str) -> String {
        let claims = json!({"sub": name, "name": name, "exp": machine::now_ms() / 1000 + TOKEN_VALID_S});
        let parts = [json!({"alg": "HS256"}), claims];
        let signed = parts.map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes())).join(".");
        format!("{signed}.{}", BASE64URL_NOPAD.encode(hmac::sign(&self.key, signed.as_bytes()).as_ref()))
    }
}

/// Returns the name of a site from this machine. The lock between storms reaches as far as the network namespace does.
fn own_name() -> String {
    let namespace = fs::metadata("/proc/self/ns/net").map_or(0, |namespace| namespace.ino());
    format!("{OWNER} {:x}", Io::system().machine().unwrap_or(0) ^ namespace)
}

/// Returns whether a storm from another machine has a site.
pub(super) async fn is_used_elsewhere(admin: &Admin) -> Result<bool, AdminError> {
    let Some(owner) = owner(admin).await? else { return Ok(false) };
    Ok(sites_of(admin, owner).await?.iter().any(|site| name_of(site) != own_name()))
}

async fn owner(admin: &Admin) -> Result<Option<u32>, AdminError> {
    match admin.account(OWNER, 0, false).await {
        Err(AdminError::NotFound(_)) => Ok(None),
        account => Ok(Some(account?.user_id)),
    }
}

fn name_of(site: &v1::SiteInfo) -> &str {
    site.settings.as_ref().map_or("", |settings| &settings.name)
}

/// Removes what any storm has written, and returns whether there was something. If it breaks off, the next call goes on.
pub(super) async fn remove(admin: &Admin) -> Result<bool, AdminError> {
    let Some(owner) = owner(admin).await? else { return Ok(false) };
    // The site goes first, so that no late write opens a forum again. Its forums are then the account's.
    for site in sites_of(admin, owner).await? {
        ask(admin, &site.id, Action::RemoveSite(v1::NoArguments {})).await?;
    }
    let mut closed = Vec::new();
    loop {
        let forums = admin.account(OWNER, 0, false).await?.forums;
        if forums.is_empty() {
            return admin.remove_account(OWNER).await.map(|()| true);
        }
        if forums == closed {
            return Err(AdminError::Unfinished("the hub still lists forums that were closed".to_owned()));
        }
        for forum in &forums {
            admin.close_forum(*forum).await?;
        }
        closed = forums;
    }
}

async fn sites_of(admin: &Admin, owner: u32) -> Result<Vec<v1::SiteInfo>, AdminError> {
    let is_owner = |member: &v1::StaffMember| member.user_id == owner && member.role == "owner";
    // A storm may have ended before its account took the site.
    let is_untaken = |site: &v1::SiteInfo| site.staff.is_empty() && name_of(site).starts_with(OWNER);
    let (mut owned, mut offset) = (Vec::new(), 0);
    loop {
        let page = ask(admin, "", Action::ListSites(v1::ListPage { offset })).await?;
        offset += page.sites.len() as u32;
        owned.extend(
            page.sites.into_iter().filter(|site| site.staff.iter().any(is_owner) || is_untaken(site)),
        );
        if !page.more {
            return Ok(owned);
        }
    }
}

async fn ask(admin: &Admin, site: &str, action: Action) -> Result<v1::SiteReply, AdminError> {
    admin.site(v1::SiteRequest { site: site.to_owned(), action: Some(action), ..Default::default() }).await
}
