//! Which forums and images only trusted peers may hold, and which forums only a site's members may read.
//!
//! No untrusted peer gets a new copy of them. Copies from before stay until the leader has moved them, so the promise holds for a forum
//! once it is not [exposed](HubState::is_exposed).

use loop_proto::{
    breakage::Bug,
    ids::{ForumId, ForumKey, PeerId},
    sites::Scope,
    uploads::UploadName,
    v1,
};

use super::{
    forum::Forum,
    level,
    peers::{Peer, PeerState},
    sites::SiteRole,
    state::HubState,
    uploads::Upload,
};

impl HubState {
    /// Whether this peer may hold what is confined.
    pub fn is_trusted(&self, peer: PeerId) -> bool {
        self.peer(peer).is_some_and(Peer::is_trusted)
    }

    /// Returns whether the operator lets the plugins of listed and trusted peers change the texts of messages.
    pub const fn plugins_change_texts(&self) -> bool {
        self.plugins_change_texts
    }

    /// The trusted peers that are not removed.
    pub fn trusted_peers(&self) -> impl Iterator<Item = &Peer> {
        self.peers().filter(|peer| peer.is_trusted() && peer.state != PeerState::Removed)
    }

    /// Whether there is another peer that is not removed, and may get forums.
    pub fn has_volunteers(&self) -> bool {
        self.peers().any(|peer| {
            !peer.is_trusted() && peer.state != PeerState::Removed && !self.is_archive_only(peer.id)
        })
    }

    /// Whether a password confines its forum. That is the default in a group that has an anchor before it has a forum.
    pub fn passwords_confine(&self) -> bool {
        let is_new = || self.level >= level::RELEASE_0_2 && self.forums.is_empty();
        self.sites
            .confinement(Scope::GROUP)
            .map_or_else(|| is_new() && self.peers().any(Peer::is_anchor), |record| record.confined)
    }

    /// The stricter of a forum's own setting and its site's. `site` is the one that it would join, if it is in none.
    pub fn confinement_of(&self, key: ForumKey, site: Option<Scope>) -> v1::ConfinementRecord {
        if !self.sites.has_confined() {
            return v1::ConfinementRecord::default();
        }
        let scopes = [Some(Scope::of_forum(key)), self.sites.of_forum(key).or(site)];
        let [mut own, of_site] =
            scopes.map(|scope| scope.and_then(|scope| self.sites.confinement(scope)).unwrap_or_default());
        // A forum that has left a desk is for members only. Restored to it, it is its visitor's again.
        own.members_only &= !scopes[1].is_some_and(|site| self.sites.is_desk(site));
        own.or(of_site)
    }

    /// Whether only trusted peers may get a copy of a forum.
    pub fn is_confined(&self, forum: &Forum) -> bool {
        // Without any trusted peer, a new password would only keep lost copies from being replaced.
        let can_be = || {
            forum.replicas.iter().any(|replica| self.is_trusted(replica.peer))
                || self.trusted_peers().next().is_some()
        };
        forum.is_private() && self.passwords_confine() && can_be()
            || self.confinement_of(forum.key, None).confined
    }

    /// Whether an untrusted peer has a copy of a forum, or is on its way to one.
    pub fn is_exposed(&self, forum: &Forum) -> bool {
        forum.replicas.iter().any(|replica| !self.is_trusted(replica.peer))
    }

    /// Whether a peer may get a copy of a forum.
    pub fn may_hold(&self, peer: PeerId, forum: &Forum) -> bool {
        self.is_trusted(peer)
            || !(self.is_confined(forum) || self.is_withheld_until_encrypted(forum))
            || Bug::ConfinementIgnored.is_on()
    }

    /// Whether a user is of the staff of a forum's site, or of its single sign-on. Outside sites that is only the forum's owner.
    pub fn is_member(&self, user: u32, key: ForumKey, site: Option<Scope>) -> bool {
        let scope = self.sites.of_forum(key).or(site).unwrap_or(Scope::of_forum(key));
        self.sites.of_identity(user) == Some(scope) || self.user_role(scope, user) > SiteRole::Visitor
    }

    /// Whether an image is not for everybody: no public message has shown it, or only confined forums do.
    pub fn is_restricted(&self, image: &Upload) -> bool {
        image.is_withheld || self.is_in_confined_forums(image)
    }

    /// Whether an image is restricted, and so not for browsers to pass on.
    pub fn is_restricted_name(&self, name: UploadName) -> bool {
        self.uploads.upload(name).is_some_and(|image| self.is_restricted(image))
    }

    /// Whether only trusted peers may get an image; `None`: a new one. Where there are none, a withheld image goes to volunteers,
    /// and [needs encryption](Self::needs_image_encryption).
    pub fn needs_trusted_peer(&self, image: Option<&Upload>) -> bool {
        let is_withheld = image.map_or(self.level >= level::RELEASE_0_2, |image| image.is_withheld);
        is_withheld && self.trusted_peers().next().is_some()
            || image.is_some_and(|image| self.is_in_confined_forums(image))
    }

    /// Returns whether peers may get an image only as ciphertext, because it is private and may go to volunteers. `None` is a new image.
    pub fn needs_image_encryption(&self, image: Option<&Upload>) -> bool {
        let is_private = |image: &Upload| {
            image.is_withheld || self.is_shown_only_in(image, |forum| !self.is_open_to_all(forum))
        };
        self.level >= level::RELEASE_2_0 && image.is_none_or(is_private) && !self.needs_trusted_peer(image)
    }

    /// How many images of a forum untrusted peers have, and should not.
    pub fn exposed_images(&self, forum: ForumId) -> usize {
        let is_exposed = |image: &&Upload| image.holders().any(|peer| !self.is_trusted(peer));
        self.uploads
            .of_forum(forum)
            .filter(is_exposed)
            .filter(|image| self.needs_trusted_peer(Some(image)))
            .count()
    }

    fn is_in_confined_forums(&self, image: &Upload) -> bool {
        self.is_shown_only_in(image, |forum| self.is_confined(forum))
    }

    fn is_shown_only_in(&self, image: &Upload, is_such: impl Fn(&Forum) -> bool) -> bool {
        let mut forums = image.forums.iter().chain(image.messages.values()).peekable();
        forums.peek().is_some() && !image.is_pinned && forums.all(|id| self.forum(*id).is_some_and(&is_such))
    }

    /// Lets all peers have the images that these facts show to everybody. A document stays private wherever its address is posted.
    pub(super) fn publish_images(&mut self, forum: ForumId, facts: &[v1::Fact]) {
        for fact in facts {
            let Some(v1::fact::Kind::MessageStored(row)) = &fact.kind else { continue };
            let is_public =
                row.active && row.status() == v1::MessageStatus::Final && row.whisper_to_address.is_empty();
            for (name, _) in
                UploadName::each_in(&row.text).take_while(|(name, _)| is_public && !name.is_document)
            {
                let is_withheld = self.uploads.upload(name).is_some_and(|image| image.is_withheld);
                let is_for_all = |forum: &Forum| {
                    !self.is_confined(forum)
                        && (self.level < level::RELEASE_0_4 || self.is_open_to_all(forum))
                };
                if is_withheld && self.forum(forum).is_some_and(is_for_all) {
                    self.uploads.publish(name);
                }
            }
        }
    }
}
