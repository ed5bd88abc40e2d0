//! Who will notice a rotation, and what is left to do after it.

use std::collections::BTreeSet;

use loop_proto::{v1, words::counted};
use serde::Serialize;

use super::{
    View,
    moving::{section, some_of},
};
use crate::table::Width;

/// Says what the operator is about to do. `hubs` are those that get new secrets.
pub fn rotation_warning(effects: &v1::RotateReply, hubs: &[v1::HubSecrets], width: Width) -> String {
    let some = |count: u32, noun: &str, rest: &str| {
        (count > 0).then(|| format!("{} {rest}", counted(u64::from(count), noun)))
    };
    let ids = Vec::from_iter(hubs.iter().map(|hub| format!("h{}", hub.hub_id)));
    let of_hubs = [
        format!(
            "These hubs get the new secrets, and restart: {}. If one is not yours, remove it first.",
            ids.join(", ")
        ),
        "Scripts need the new admin token. Links in mails that were sent earlier stop working.".to_owned(),
    ];
    let noticed = [
        Some("Everybody is logged out of the dashboard.".to_owned()),
        some(
            effects.desks,
            "support desk",
            "will refuse old passes, so a guest whose browser blocks the chat's cookies begins a new conversation.",
        ),
        some(
            effects.signed_on_sessions,
            "session",
            "of single sign-on will end. Pages sign on again when they are loaded.",
        ),
        some(effects.account_sessions, "session", "of accounts will end. Their people log in again."),
        some(
            effects.push_subscriptions,
            "device",
            "will be asked to unsubscribe from the old push key, and to subscribe under the new one.",
        ),
        some(effects.codes, "unused code", "for peers, hubs, staff or devices will be revoked."),
        of_sites(&effects.replaced_sign_on_keys, "Nobody can sign on until the website has its new key"),
    ];
    let noticed = of_hubs.into_iter().filter(|_| !hubs.is_empty()).chain(noticed.into_iter().flatten());
    let intro = width
        .wrap("This replaces the key of private messages, and the keys of passes and push notifications.", 0);
    (intro + &section("Who will notice:", noticed, width)).trim_end().to_owned()
}

fn of_sites(sites: &[String], what: &str) -> Option<String> {
    (!sites.is_empty()).then(|| format!("{what}. These sites are concerned: {}.", some_of(sites)))
}

/// What `hubctl rotate` shows.
#[derive(Serialize)]
pub struct RotationView {
    /// With `--all`, this is the token with the hubs' key behind it.
    pub admin_token: Option<String>,
    /// With `--all`, this is set if the archive is on.
    pub recovery_key: Option<String>,
    /// A peer has the archive under that key.
    pub is_archived: bool,
    /// The former recovery key still opens the archives of these peers.
    pub peers_with_former_key: Vec<u32>,
    /// These sentences say what others must change.
    pub next: Vec<String>,
}

impl RotationView {
    /// Lists what a rotation with these effects has left to others.
    pub fn new(effects: &v1::RotateReply, hubs: &[v1::HubSecrets]) -> Self {
        let mut options = Vec::from_iter(hubs.iter().flat_map(|hub| hub.other_secrets.clone()));
        options.sort();
        options.dedup();
        let peers = Vec::from_iter(effects.trusted_peers.iter().map(|peer| format!("p{peer}")));
        let is_all = !hubs.is_empty();

        let next = [
            of_sites(
                &effects.kept_sign_on_keys,
                "The thief can still sign on as any user of a website, and read their messages. Have its owner replace its key, or run \
                 `hubctl rotate --sign-on-keys`",
            ),
            of_sites(
                &effects.replaced_sign_on_keys,
                "Give each website its new key for single sign-on, which `hubctl site show` prints",
            ),
            of_sites(
                &effects.with_webhooks,
                "Have owners remove their webhooks, and add again those that they know, which get new secrets",
            ),
            of_sites(&effects.with_bots, "Have owners revoke the bots whose tokens the thief may know").filter(|_| is_all),
            (effects.desks > 0).then(|| {
                "If the thief has used a guest's pass, they may have left their own mail address in that conversation. Have staff \
                 check the addresses before they answer."
                    .to_owned()
            }),
            Some(
                "Ask owners and staff to change their passwords, and to check who is on their team."
                    .to_owned(),
            ),
            (is_all && !peers.is_empty()).then(|| {
                format!(
                    "Check that these trusted peers are yours, because they read confined forums: {}.",
                    peers.join(", ")
                )
            }),
            is_all.then(|| "If an administrator has left, look for what they have added, as the manual's page \"After a leak\" describes.".to_owned()),
            (!options.is_empty())
                .then(|| format!("Change the secrets in {}, wherever you have set them.", options.join(" and "))),
            Some(
                "Make a new backup now, because the older ones lack the new key: `hubctl backup DIR`."
                    .to_owned(),
            ),
        ];
        Self {
            admin_token: None,
            recovery_key: None,
            is_archived: false,
            peers_with_former_key: Vec::new(),
            next: next.into_iter().flatten().collect(),
        }
    }

    /// Names the peers on which the former recovery key still opens something.
    pub fn note_former_key(&mut self, now: &v1::RotateReply) {
        let peers = now.peers_with_former_key.iter().chain(&now.peers_with_archive_set_aside);
        self.peers_with_former_key = Vec::from_iter(BTreeSet::from_iter(peers.copied()));
    }
}

impl View for RotationView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let mut text = "The secrets are replaced.\n".to_owned();
        if let Some(token) = &self.admin_token {
            text += &format!(
                "\nThis is the admin token. On a hub's machine, hubctl finds it by itself:\n\n{token}\n"
            );
        }
        if let Some(key) = &self.recovery_key {
            let mut advice = "Keep it away from this machine.".to_owned();
            if !self.is_archived {
                advice += " No peer has the new archive yet, so keep the former key too, until `hubctl archive wait` ends.";
            }
            text += &format!("\nThis is the new recovery key:\n\n{key}\n\n{}", width.wrap(&advice, 0));
        }
        if !self.peers_with_former_key.is_empty() {
            let peers =
                Vec::from_iter(self.peers_with_former_key.iter().map(|peer| format!("p{peer}"))).join(", ");
            let notice = format!(
                "The former key still opens the archive on {peers}. `hubctl status` says what ends that. A removed peer keeps its copy \
                 until its owner deletes it."
            );
            text += &format!("\n{}", width.wrap(&notice, 0));
        }
        text + &section("Next:", self.next.iter().cloned(), width)
    }
}
