//! The commands of `moves.proto`, which complete a server that was restored or imported. Each can be repeated.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{
    extension::{ADOPTED_MAX, DETAILS_MAX},
    ids::{ForumId, ForumKey},
    uploads::UploadName,
    v1,
};

use super::{
    super::{
        accounts::Account,
        claims::Claim,
        evolve::Change,
        forum::Access,
        image_counts::if_shown,
        level,
        mail::LANGUAGE_BYTES_MAX,
        state::HubState,
        uploads::{Upload, UploadLimit, UploadStep},
    },
    decision::{Decided, Decision, known_peer, malformed},
    extras,
    uploads::{check_holders, reached},
};

/// Fills the fields that still have their defaults. A forum or an account that does not exist is skipped.
pub(super) fn restore_details(state: &HubState, details: v1::Details) -> Decided {
    if details.forums.len().max(details.accounts.len()) > DETAILS_MAX || details.sites.len() > 1 {
        return Err(malformed());
    }
    let mut changes: Vec<_> = details.forums.iter().flat_map(|saved| forum_changes(state, saved)).collect();
    for v1::AccountDetails { user_id, language } in details.accounts {
        let account = state.accounts.of_user(user_id).filter(|account| account.language.is_empty());
        if let Some(account) = account.filter(|_| language.len() <= LANGUAGE_BYTES_MAX) {
            changes.push(Change::AccountStored(Account { language, ..account.clone() }));
        }
    }
    for saved in details.sites {
        changes.extend(extras::restore(state, saved)?);
    }
    changes.extend(details.plugins_change_texts.then_some(Change::PluginTextsAllowed(true)));
    changes.extend(details.is_open_by_choice.then_some(Change::OpenByChoice(true)));
    // A server that has rotated its secrets must not go back to a key that may have leaked.
    if details.pass_key.len() == 32 && state.secrets.pass_key.is_empty() {
        let pass_key = details.pass_key.to_vec().into();
        changes.push(Change::SecretsSet(v1::Secrets { pass_key, ..state.secrets.clone() }));
    }
    Ok(Decision::done(changes))
}

fn forum_changes(state: &HubState, saved: &v1::ForumDetails) -> Vec<Change> {
    let id = ForumKey::from_bytes(&saved.key).and_then(|key| state.forum_by_key(key));
    let Some(forum) = id.and_then(|id| state.forum(id)) else { return Vec::new() };

    let is_user = |user: &u32| (1..state.next_user).contains(&u64::from(*user));
    let owner = Some(saved.guest_owner).filter(|user| state.level < level::RELEASE_2_0 && is_user(user));
    let access = Access {
        owner: forum.access.owner.or(owner),
        claim: if saved.is_claimed { Claim::Made } else { forum.access.claim },
        is_assisted: forum.access.is_assisted || saved.is_assisted,
        is_moved_in: forum.access.is_moved_in || saved.is_moved_in,
        ..forum.access.clone()
    };
    let mut changes = vec![Change::AccessSet { forum: forum.id, access }];
    if forum.replicas_wanted.is_none()
        && (1..=state.bounds.replicas_max).contains(&saved.replicas_wanted.into())
    {
        changes.push(Change::ReplicasWanted { forum: forum.id, wanted: Some(saved.replicas_wanted) });
    }
    changes
}

/// The limits of users do not apply, because another server has accepted these images.
pub(super) fn adopt_images(state: &HubState, images: &[v1::AdoptedImage]) -> Decided {
    if images.len() > ADOPTED_MAX {
        return Err(malformed());
    }
    let mut adopted = BTreeMap::new();
    for image in images {
        adopted.extend(new_upload(state, image)?);
    }
    if !adopted.is_empty() && (state.uploads.len() + adopted.len()) as u64 > state.bounds.images_max {
        return Err(reached((UploadLimit::All, state.bounds.images_max)));
    }
    let stored =
        adopted.into_iter().map(|(name, upload)| Change::UploadStepped(UploadStep::Stored(name, upload)));
    Ok(Decision::done(stored.collect()))
}

/// Returns the image as it is stored, unless it is known, is blocked, or has lost all its messages.
fn new_upload(
    state: &HubState,
    image: &v1::AdoptedImage,
) -> Result<Option<(UploadName, Upload)>, v1::Rejection> {
    let wire =
        image.upload.as_ref().filter(|wire| wire.messages.len() <= ADOPTED_MAX).ok_or_else(malformed)?;
    let (name, given) = Upload::of_wire(wire).map_err(|_| malformed())?;
    let messages: BTreeMap<_, _> =
        wire.messages.iter().filter_map(|message| if_shown(state, message)).collect();
    let is_blocked = given.files().iter().any(|file| state.is_blocked(file.served_hash()));
    if is_blocked || state.uploads.upload(name).is_some() || messages.is_empty() && !given.is_pinned {
        return Ok(None);
    }

    let public_in = ForumId::new(image.public_in).and_then(|forum| state.forum(forum));
    let is_public = public_in.is_some_and(|forum| !state.is_confined(forum) && state.is_open_to_all(forum));
    let unnamed = Upload {
        stored_at: state.elapsed_time(),
        forums: BTreeSet::new(),
        messages: BTreeMap::new(),
        is_withheld: !is_public,
        ..given
    };
    // The merge notes the forums of the messages for which the image has no room.
    let upload = unnamed.clone().merged(Upload { messages, ..unnamed });
    if !upload.is_fine(name) {
        return Err(malformed());
    }
    upload.holders().try_for_each(|peer| known_peer(state, peer).map(drop))?;
    check_holders(state, &upload)?;
    Ok(Some((name, upload)))
}
