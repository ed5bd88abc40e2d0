//! Sites and their lists. Their JSON is that of `sites.proto`.

use loop_proto::{sites::Remaining, v1};
use serde::Serialize;

use super::{
    super::table::{Table, Width, clean},
    View, ago, dash,
};

/// The link with which a new owner takes a site or a forum.
#[derive(Clone, Debug, Serialize)]
pub struct OwnerInvitation {
    link: String,
    token: String,
}

impl OwnerInvitation {
    /// Returns the invitation in a reply. There is none if the owner's address is confirmed.
    pub fn of(link: String, token: String) -> Option<Self> {
        (!link.is_empty()).then_some(Self { link, token })
    }

    pub(super) fn text(&self) -> String {
        format!(
            "{:14}{}\n\nGive this link to the owner, who takes over with it and chooses a password. It works once, within a week.\n",
            "link",
            clean(&self.link)
        )
    }
}

/// The result of a command that lists nothing.
#[derive(Serialize)]
#[serde(untagged)]
pub enum SiteView {
    /// A site as it is now.
    Site {
        /// This has only some of the settings.
        #[serde(flatten)]
        site: Box<v1::SiteInfo>,
        /// Only `site show` and `site set` ask for these.
        #[serde(skip_serializing_if = "Option::is_none")]
        all_settings: Option<Box<v1::Settings>>,
        /// Only `site create` and `site transfer` get this.
        #[serde(flatten)]
        invitation: Option<OwnerInvitation>,
    },
    /// What the operator allows.
    Policy(v1::SitePolicy),
    /// A new invitation.
    Invitation {
        /// Whoever follows it becomes a moderator.
        link: String,
    },
    /// It is done.
    Done {
        /// Messages are still being deleted.
        pending: bool,
    },
}

impl From<v1::SiteReply> for SiteView {
    fn from(mut reply: v1::SiteReply) -> Self {
        reply.sites.pop().map_or(Self::Done { pending: reply.pending }, |site| Self::Site {
            site: Box::new(site),
            all_settings: None,
            invitation: OwnerInvitation::of(reply.link, reply.token),
        })
    }
}

impl View for SiteView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let lines = match self {
            Self::Done { pending: false } => return "Done.\n".to_owned(),
            Self::Done { pending: true } => {
                return "Messages are still being deleted; the hubs go on by themselves.\n".to_owned();
            }
            Self::Invitation { link } => return format!("{}\n", clean(link)),
            Self::Policy(policy) => vec![
                ("enabled", policy.enabled.to_string()),
                ("creators", policy.creators.clone()),
                ("sites-only", policy.sites_only.to_string()),
                ("privacy-url", policy.privacy_url.clone()),
                match policy.closes_realtime {
                    true => {
                        ("socket.io", "closed outside sites, except on hubs with --realtime true".to_owned())
                    }
                    false => {
                        ("socket.io", "open to other machines only on hubs with --realtime true".to_owned())
                    }
                },
                match policy.is_default {
                    true => (
                        "chosen",
                        "no: these are the defaults, which spare only local clients of a hub on loopback"
                            .to_owned(),
                    ),
                    false => ("chosen", "yes".to_owned()),
                },
            ],
            Self::Site { site, all_settings, .. } => site_lines(site, all_settings.as_deref()),
        };
        // Not wrapped: the key and the line to embed are copied from here.
        let lines = lines.iter().map(|(name, value)| format!("{name:14}{}\n", dash(&clean(value))));
        let invitation = if let Self::Site { invitation, .. } = self { invitation.as_ref() } else { None };
        lines.chain(invitation.map(OwnerInvitation::text)).collect()
    }
}

fn site_lines<'a>(site: &'a v1::SiteInfo, all_settings: Option<&v1::Settings>) -> Vec<(&'a str, String)> {
    let settings = site.settings.clone().unwrap_or_default();
    let mut lines = vec![("id", site.id.clone()), ("name", settings.name)];
    if site.staff.iter().all(|one| one.role != "owner") {
        lines.push(("owner", "nobody yet".to_owned()));
    }
    lines.extend(site.staff.iter().map(|one| {
        let doubt = if one.unconfirmed { " (address not confirmed)" } else { "" };
        (one.role.as_str(), format!("u{} {}{doubt}", one.user_id, one.email))
    }));
    lines.extend([
        ("kind", if site.desk { "support desk" } else { "public chat" }.to_owned()),
        ("origins", if settings.origins.is_empty() { "all".to_owned() } else { settings.origins.join(" ") }),
        ("slow-mode", format!("{} s", settings.slow_mode_s)),
        ("accounts-only", settings.accounts_only.to_string()),
        ("hold-first", settings.hold_first.to_string()),
        ("hold-links", settings.hold_links.to_string()),
        ("hold-words", settings.hold_words.join(", ")),
        ("allow-floods", settings.allow_floods.to_string()),
        ("privacy-url", settings.privacy_url),
    ]);
    lines.extend(all_settings.map_or(Vec::new(), further_lines));
    lines.extend([
        ("confined", site.confinement.is_some_and(|set| set.confined).to_string()),
        ("members-only", site.confinement.is_some_and(|set| set.members_only).to_string()),
        ("forums", site.forums.to_string()),
        ("inbox", site.inbox.to_string()),
    ]);
    lines.extend(site.prefixes.iter().map(|prefix| ("prefix", prefix.clone())));
    lines.extend(site.keys.iter().map(|key| ("key", key.clone())));
    if !site.keys.is_empty() {
        lines.push(("", "Keep the key secret, because it signs the tokens of single sign-on.".to_owned()));
    }
    lines.push(("embed", site.embed.clone()));
    lines
}

fn further_lines(settings: &v1::Settings) -> Vec<(&'static str, String)> {
    let hours = settings.hours.as_ref().map(|hours| hours.values.join(", "));
    let closed_dates = settings.closed_dates.as_ref().map(|dates| dates.values.join("; "));
    let shortcuts = Vec::from_iter(settings.saved_replies.iter().map(|reply| format!("/{}", reply.shortcut)));
    vec![
        ("mail", settings.mail().to_string()),
        ("greeting", settings.greeting().to_owned()),
        ("away-notice", settings.away_notice().to_owned()),
        ("color", settings.color().to_owned()),
        ("theme", settings.theme().to_owned()),
        ("position", settings.position().to_owned()),
        ("button-text", settings.button_text().to_owned()),
        ("logo", if settings.logo().is_empty() { "" } else { "an image" }.to_owned()),
        ("time-zone", settings.time_zone().to_owned()),
        ("hours", hours.unwrap_or_default()),
        ("closed", closed_dates.unwrap_or_default()),
        (
            "new-forums",
            if settings.only_team_opens_forums() { "only the team" } else { "visitors too" }.to_owned(),
        ),
        ("saved-replies", shortcuts.join(" ")),
    ]
}

/// One of a site's lists, or that of all sites.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs)] // Each is the list that it names.
pub enum SiteList {
    Sites(Vec<v1::SiteInfo>),
    #[serde(rename = "site_forums")]
    Forums(Vec<v1::SiteForumInfo>),
    Subscribers(Vec<v1::SubscriberInfo>),
    Inbox(Vec<v1::InboxItem>),
    Bans(Vec<v1::BanInfo>),
    Log(Vec<v1::SiteEvent>),
}

impl View for SiteList {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let when = |at_s: u64| ago(at_s.saturating_mul(1000), now_ms);
        let (header, rows): (&[&str], Vec<Vec<String>>) = match self {
            Self::Sites(sites) => {
                let row = |site: &v1::SiteInfo| {
                    let name = site.settings.as_ref().map(|settings| settings.name.clone());
                    let owner =
                        site.staff.iter().find(|one| one.role == "owner").map(|one| one.email.clone());
                    vec![
                        site.id.clone(),
                        site.forums.to_string(),
                        site.inbox.to_string(),
                        owner.unwrap_or_default(),
                        name.unwrap_or_default(),
                    ]
                };
                (&["SITE", "FORUMS", "INBOX", "OWNER", "NAME"], sites.iter().map(row).collect())
            }
            Self::Forums(forums) => {
                let row = |forum: &v1::SiteForumInfo| {
                    let name = if forum.name.is_empty() {
                        format!("(title: {})", forum.title)
                    } else {
                        forum.name.clone()
                    };
                    vec![format!("f{}", forum.forum_id), when(forum.active_at_s), name]
                };
                (&["FORUM", "ACTIVE", "NAME"], forums.iter().map(row).collect())
            }
            Self::Subscribers(subscribers) => {
                let row = |one: &v1::SubscriberInfo| {
                    let mailed = if one.gets_mail { "yes" } else { "no" }.to_owned();
                    vec![format!("u{}", one.user_id), one.email.clone(), mailed, one.name.clone()]
                };
                (&["USER", "ADDRESS", "MAILED", "NAME"], subscribers.iter().map(row).collect())
            }
            Self::Inbox(items) => {
                let row = |item: &v1::InboxItem| {
                    let text = if item.state.is_empty() {
                        format!("{}: {}", item.author, item.text)
                    } else {
                        format!("({})", item.state)
                    };
                    vec![item.id.clone(), when(item.at_s), format!("u{}", item.user_id), text]
                };
                (&["ITEM", "WHEN", "USER", "TEXT"], items.iter().map(row).collect())
            }
            Self::Bans(bans) => {
                let row = |ban: &v1::BanInfo| {
                    let left =
                        Remaining((ban.until_s != 0).then(|| ban.until_s.saturating_sub(now_ms / 1000)));
                    let (kind, by) = (
                        if ban.mute { "muted" } else { "banned" },
                        if ban.address { ", with address" } else { "" },
                    );
                    vec![format!("u{}", ban.user_id), format!("{kind} {left}{by}"), ban.name.clone()]
                };
                (&["USER", "BAN", "NAME"], bans.iter().map(row).collect())
            }
            Self::Log(events) => {
                let row = |event: &v1::SiteEvent| {
                    vec![when(event.at_s), event.actor.clone(), event.action.clone(), event.detail.clone()]
                };
                (&["WHEN", "WHO", "ACTION", "TEXT"], events.iter().map(row).collect())
            }
        };
        if rows.is_empty() {
            return "None.\n".to_owned();
        }
        let mut table = Table::new(header).sentences(&header[header.len() - 1..]);
        rows.into_iter().for_each(|row| table.row(row.iter().map(|cell| dash(&clean(cell))).collect()));
        table.render_within(width)
    }
}
