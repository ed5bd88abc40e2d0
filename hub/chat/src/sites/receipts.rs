//! Does a change of the staff once, however often it comes with its idempotency key.
//!
//! The command that makes the change also stores its receipt, and the log refuses a second one. A receipt holds no answer: that has
//! secrets and names, so a repeat is answered from the state.

use data_encoding::HEXLOWER;
use loop_hub_gateway::{AccessRefusal, CallError, SiteError};
use loop_proto::{
    bots::BotToken,
    session::IdempotencyKey,
    sites::Scope,
    v1::{self, site_request::Action},
};
use loop_raft_store::machine::sites::{Key, Kind, SiteRole, Value};
use parking_lot::Mutex;
use prost::Message as _;

use super::{
    confinement,
    context::{Claim, Context, NO_SITE, Reply},
    invitations,
    moderation::ban_info,
    ownership::shown,
    retention,
};

/// So that nobody takes the room of all.
const RECEIPTS_PER_USER_MAX: usize = 1000;

/// What an action is answered with.
#[derive(Clone, Copy)]
enum Answer {
    Nothing,
    Pending,
    Site,
    Bot,
    Invitation,
    /// Of a ban or a bulk deletion.
    Moderation,
    Retention,
    Confinement,
}

/// An action's answer, and the [`Claim::carrier`] of its receipt. `None`: it only reads, or is about the caller alone.
#[rustfmt::skip]
const fn plan(action: &Action) -> Option<(Answer, Option<Kind>)> {
    use Action as A;
    Some(match action {
        A::Create(_) | A::Configure(_) | A::ChangeSettings(_) | A::SetSlowMode(_) | A::SetSupport(_) | A::SetTopics(_)
        | A::SetReplyTo(_) | A::RotateKey(_) | A::RetireKey(_) | A::AddModerator(_) | A::RemoveModerator(_)
        | A::RevokeInvitation(_) | A::RevokeBot(_) | A::CreateWebhook(_) | A::RemoveWebhook(_) | A::ResumeWebhook(_)
        | A::DiscardFailed(_)                             => (Answer::Site, None),
        A::AddForum(_) | A::RemoveForum(_)                => (Answer::Site, Some(Kind::Forum)),
        // It fills any number of commands, so its receipt follows them.
        A::ResendFailed(_)                                => (Answer::Site, Some(Kind::Receipt)),
        A::CreateBot(_)                                   => (Answer::Bot, None),
        A::InviteModerator(_)                             => (Answer::Invitation, None),
        A::Ban(v1::BanUser { delete_messages: true, .. }) => (Answer::Moderation, Some(Kind::Purge)),
        A::Ban(_) | A::RemoveMember(_) | A::DeleteMessages(_) => (Answer::Moderation, None),
        A::EraseCustomer(_)                               => (Answer::Moderation, Some(Kind::Purge)),
        A::SetRetention(_)                                => (Answer::Retention, None),
        A::SetConfinement(_)                              => (Answer::Confinement, None),
        A::TestWebhook(_)                                 => (Answer::Pending, None),
        A::RemoveSite(_) | A::RemoveDesk(_)               => (Answer::Nothing, Some(Kind::Site)),
        A::Unban(_) | A::Pin(_) | A::Approve(_) | A::Dismiss(_) | A::DismissHeld(_)
        | A::ResolveConversation(_)                       => (Answer::Nothing, None),
        _ => return None,
    })
}

/// A request with an idempotency key.
pub(super) struct Once {
    key: IdempotencyKey,
    user: u32,
    fingerprint: u64,
    answer: Answer,
    carrier: Option<Kind>,
}

impl Once {
    /// `None`: the action needs no receipt, or the caller is nobody.
    pub fn of(cx: &Context<'_>, key: IdempotencyKey, request: &v1::SiteRequest) -> Option<Self> {
        let (answer, carrier) = plan(request.action.as_ref()?)?;
        let fingerprint = u128::from_be_bytes(key.derive("request", &request.encode_to_vec())) as u64;
        Some(Self { key, user: cx.user()?, fingerprint, answer, carrier })
    }

    /// The key of one of this user's receipts.
    fn place(&self, hash: u128) -> Key {
        Key::new(Scope::GROUP, Kind::Receipt, u128::from(self.user) << 96 | hash >> 32)
    }

    fn own_place(&self) -> Key {
        self.place(u128::from_be_bytes(self.key.derive("receipt", b"")))
    }

    fn claim(&self, nonce: u64, unstored: Option<v1::SiteReceipt>) -> Claim {
        Claim {
            key: self.key,
            place: self.own_place(),
            nonce,
            carrier: self.carrier,
            unstored: Mutex::new(unstored),
        }
    }

    /// Has the action's change store a receipt, or refuses it if there is no room for one.
    pub fn begin(&self, cx: &mut Context<'_>) -> Result<(), CallError> {
        cx.read(|state| {
            let own = || state.sites().between(self.place(0), self.place(u128::MAX));
            if own().count() >= RECEIPTS_PER_USER_MAX {
                let free_at_s = own().map(|entry| entry.expires_at_s).min().unwrap_or(0);
                return Err(CallError::TooFast(free_at_s.saturating_sub(cx.now.seconds()) + 1));
            }
            match state.has_room_in(Scope::GROUP, Kind::Receipt, 1024) {
                true => Ok(()),
                false => Err(CallError::Full("no more requests with an idempotency key can be remembered")),
            }
        })?;
        let (fingerprint, nonce) = (self.fingerprint, u128::from_be_bytes(cx.random()) as u64);
        let site = cx.scope.map(|site| site.site_id()).unwrap_or_default();
        cx.claim = Some(self.claim(nonce, Some(v1::SiteReceipt { fingerprint, nonce, site, user_id: 0 })));
        Ok(())
    }

    /// Stores the receipt if no change has, or answers from that of an attempt which has overtaken this one.
    pub async fn end(&self, cx: &mut Context<'_>, reply: Reply) -> Reply {
        let left = cx.claim.take().and_then(|claim| {
            let receipt = claim.unstored.lock().take()?;
            Some(claim.entry(receipt, cx.now))
        });
        let stored = match (&reply, left) {
            (Ok(_), None) => Ok(()),
            (Ok(_), Some(entry)) => cx.change(Scope::GROUP, 0, [entry], Vec::new()).await,
            (Err(error), _) => Err(error.clone()),
        };
        match stored {
            Ok(()) => reply,
            Err(error @ (SiteError::Conflict(_) | SiteError::NotFound(_))) => {
                cx.catch_up().await?;
                self.repeat(cx).await.unwrap_or(Err(error))
            }
            Err(error) => Err(error),
        }
    }

    /// The answer, if the key has a receipt.
    pub async fn repeat(&self, cx: &mut Context<'_>) -> Option<Reply> {
        let entry = cx.read(|state| state.sites().get(&self.own_place()).cloned())?;
        let Value::Receipt(receipt) = &entry.value else { return None };
        if receipt.fingerprint != self.fingerprint {
            return Some(Err(CallError::from(AccessRefusal::KeyReused).into()));
        }
        cx.claim = Some(self.claim(receipt.nonce, None));
        Some(answer(cx, self.answer, receipt).await)
    }
}

/// The caller's role is checked again, unless the answer says nothing.
async fn answer(cx: &Context<'_>, answer: Answer, receipt: &v1::SiteReceipt) -> Reply {
    let show = |least: SiteRole| {
        let site = Scope::of_site(receipt.site.as_bytes()).ok_or(NO_SITE)?;
        let role =
            Some(cx.read(|state| state.site_role(site, cx.session_id()))).filter(|role| *role >= least);
        Ok::<_, SiteError>((site, shown(cx, site, role.ok_or(NO_SITE)?)?))
    };
    match answer {
        Answer::Nothing => Ok(v1::SiteReply::default()),
        Answer::Pending => Ok(v1::SiteReply { pending: true, ..Default::default() }),
        Answer::Site => {
            let (_, reply) = show(SiteRole::Moderator)?;
            let is_unconfirmed = |site: &v1::SiteInfo| site.reply_to.as_ref().is_some_and(|to| !to.confirmed);
            let sets_address = matches!(cx.call.request.action, Some(Action::SetReplyTo(_)));
            Ok(v1::SiteReply { pending: sets_address && reply.sites.iter().any(is_unconfirmed), ..reply })
        }
        Answer::Bot => {
            let (site, reply) = show(SiteRole::Owner)?;
            Ok(v1::SiteReply { token: BotToken::new(site, cx.token_secret()).expose().to_owned(), ..reply })
        }
        Answer::Invitation => {
            let (site, reply) = show(SiteRole::Owner)?;
            Ok(invitations::with_link(cx, &site.site_id(), HEXLOWER.encode(&cx.token_secret()), reply))
        }
        Answer::Moderation => {
            let scope = cx.require(SiteRole::Moderator)?;
            let deletes = matches!(
                cx.call.request.action,
                Some(
                    Action::DeleteMessages(_)
                        | Action::EraseCustomer(_)
                        | Action::Ban(v1::BanUser { delete_messages: true, .. })
                )
            );
            let bans =
                !matches!(cx.call.request.action, Some(Action::DeleteMessages(_) | Action::EraseCustomer(_)));
            Ok(cx.read(|state| {
                let ban =
                    state.sites().get(&Key::new(scope, Kind::Ban, receipt.user_id.into())).filter(|_| bans);
                v1::SiteReply {
                    bans: ban.and_then(|ban| ban_info(ban)).into_iter().collect(),
                    pending: deletes && state.sites().usage(scope, Kind::Purge).0 > 0,
                    ..Default::default()
                }
            }))
        }
        Answer::Retention => retention::show(cx).await,
        Answer::Confinement => confinement::show(cx).await,
    }
}
