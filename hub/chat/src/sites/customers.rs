//! What a site's team does when a customer asks for their data, or for its erasure.
//!
//! A *customer* is the visitor of a conversation. They may use other sites of this server too, and nothing here reaches those.

use std::collections::BTreeSet;

use loop_atomjump::{Message, post::is_note};
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Entry, SiteRole, Value},
};

use super::{
    context::{Context, Reply},
    conversations::{self, home_of},
    export, personal_data,
    takedown::check_room,
};
use crate::{
    describe::{Known, masked},
    erasure::{customers::erasure_of, purge, rows, users},
};

#[derive(Clone, Copy)]
struct Customer {
    site: Scope,
    user: u32,
}

impl Customer {
    fn of_conversation(cx: &Context<'_>, id: &str) -> Result<Self, SiteError> {
        let (key, conversation) = conversations::find(cx, id)?;
        Ok(Self { site: key.scope, user: cx.read(|state| state.sites().holder(key.scope, &conversation)) })
    }

    /// Returns whether the `caller` may pass a row on to them: they have written it in public, it is in a conversation of theirs, or the
    /// caller has written it to them.
    fn is_concerned_by(
        self,
        state: &HubState,
        caller: Option<u32>,
        forum: ForumKey,
        row: &v1::MessageStored,
    ) -> bool {
        let message = Message::from_row(row);
        let is_customer = |user| state.person_in(forum, user) == self.user;
        let is_own_public = row.author_id.is_some_and(is_customer) && !message.is_private();
        let is_from_caller =
            caller.is_some() && message.author.id == caller && message.recipient().is_some_and(is_customer);
        let is_in_conversation =
            || home_of(state.sites(), forum, row).is_some_and(|home| home.holder == self.user);
        !is_note(row) && (is_own_public || is_from_caller || is_in_conversation())
    }

    /// Returns what the hubs themselves store of them in the site.
    async fn data(self, cx: &Context<'_>) -> v1::PersonalData {
        let Known { email, .. } = cx.read(|state| Known::of(state, self.site, self.user));
        let mut records = Vec::new();
        for (scope, mut record) in personal_data::entries(cx, self.user).await {
            // The team is not told whom a visitor blocks, nor who has reported a message.
            if scope != self.site || ["block", "report"].contains(&record.kind.as_str()) {
                continue;
            }
            if record.kind == "contact" && record.text != email {
                record.text = masked(&record.text);
            }
            records.push(record);
        }
        let name = cx.read(|state| Some(state.sites().member(self.site, self.user)?.name.clone()));
        v1::PersonalData {
            user_id: self.user,
            email,
            name: name.unwrap_or_default(),
            sites: records,
            ..Default::default()
        }
    }

    /// Returns whether the server knows them only through this site, so that their whole user can go.
    async fn is_known_only_here(self, cx: &Context<'_>) -> bool {
        if cx.read(|state| state.sites().of_identity(self.user)) == Some(self.site) {
            return true;
        }
        let forums = users::written_in(cx.calls, self.user).await;
        let is_guest_here = cx.read(|state| {
            state.accounts().of_user(self.user).is_none()
                && forums.iter().all(|forum| state.sites().of_forum(forum.key) == Some(self.site))
        });
        is_guest_here
            && personal_data::entries(cx, self.user).await.iter().all(|(scope, _)| *scope == self.site)
    }
}

/// Serves `export_customer`.
pub(super) async fn export(cx: &Context<'_>, asked: v1::ExportCustomer) -> Reply {
    let customer = Customer::of_conversation(cx, &asked.id)?;
    let from = asked.from.unwrap_or_default();
    let mut data = None;
    if from.forum_id == 0 {
        data = Some(customer.data(cx).await);
        let event = cx.event(customer.site, "export_conversation", format!("(user {})", customer.user));
        cx.change(customer.site, 0, event, Vec::new()).await?;
    }

    // The part leaves out the forums of other sites.
    let forums =
        users::written_in(cx.calls, customer.user).await.into_iter().map(|written| written.key).collect();
    let caller = cx.user();
    let is_wanted = |state: &HubState, forum, row: &v1::MessageStored| {
        customer.is_concerned_by(state, caller, forum, row)
    };
    let part = export::part(cx, customer.site, forums, from, is_wanted).await?;
    Ok(v1::SiteReply { data, ..part })
}

/// Serves `erase_customer`.
pub(super) async fn erase(cx: &Context<'_>, id: &str) -> Reply {
    let Customer { site, user } = Customer::of_conversation(cx, id)?;
    let purge = cx.read(|state| {
        if state.level() < level::RELEASE_2_0 {
            return Err(CallError::Upgrading.into());
        }
        if state.user_role(site, user) > SiteRole::Visitor {
            return Err(SiteError::Forbidden("this customer has joined the team: remove them from it first"));
        }
        check_room(state)?;
        Ok(v1::Purge { is_erasure: true, ..purge::of_users(state, vec![user], cx.now) })
    })?;

    let purge = v1::Purge { erases_users: (Customer { site, user }).is_known_only_here(cx).await, ..purge };
    let user_job = purge.erases_users.then(|| erasure_of(&purge, user));
    let site_job = Entry::new(site, cx.random(), Value::Purge(purge));
    let event = cx.event(site, "erase_conversation", format!("(user {user})"));
    cx.change(site, 0, [site_job.clone()].into_iter().chain(event), Vec::new()).await?;

    let both = async {
        let of_site = purge::run(cx.calls, &site_job, &mut BTreeSet::new()).await;
        // The site's job has stored the user's, unless it has failed before that.
        match user_job.filter(|_| cx.read(|state| state.tombstones().of_user(user).is_some())) {
            Some(job) => users::run(cx.calls, &job, &mut BTreeSet::new()).await.and(of_site),
            None => of_site,
        }
    };
    Ok(rows::attempt(cx.deadline, both).await)
}
