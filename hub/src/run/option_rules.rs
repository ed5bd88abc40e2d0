//! Decides what the options of a hub's start change in the cluster's configuration. Pure.
//!
//! The configuration remembers each hub's previous start. An option counts when it differs from that, so a restart undoes nothing, and
//! two hubs with different options do not take turns. A hub without a previous start only fills gaps.
//!
//! A *gap* is an option for which the cluster has no value. A value is *typed* if it comes from a hub's flags, environment or `--config`.
//! It is *implied* if the hub has got it by its code, from a recovery, or from `--domain`.
//!
//! A *permission* is a value that lets others do more. It needs a source: the operator's order, or a member for which it is typed.

use loop_hub_options::cluster::{FAMILIES, MAIL_FROM, PUBLIC_URL, SMTP_URL};
use loop_proto::v1::{ClusterOption, Configuration, StartOptions};

use crate::config::OPERATOR;

/// A hub's start has its `--domain` under this name, as a URL. It is no option of the cluster, because each hub may have its own.
pub const DOMAIN: &str = "domain";
/// The values of these options are permissions, unless they switch the option off.
const PERMISSIONS: [&str; 4] = ["realtime", "assist", "webhook-networks", "plugin-peers"];
/// A mail server accepts only certain senders, so these two come from the same hub if they are chosen by a trial.
const MAIL_ACCOUNT: [&str; 2] = [SMTP_URL, MAIL_FROM];

/// The result of trying both a new hub's mail settings and the stored ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailTrial {
    /// Both work, or neither does, or they have not been tried.
    Undecided,
    OnlyOwnWork,
    OnlyStoredWork,
}

/// A hub's start, and what it meets.
pub struct Start<'a> {
    pub stored: &'a Configuration,
    pub own: &'a StartOptions,
    /// These are the ids of the cluster's hubs.
    pub members: &'a [u64],
}

pub fn find<'a>(options: &'a [ClusterOption], name: &str) -> Option<&'a ClusterOption> {
    options.iter().find(|option| option.name == name)
}

/// Replaces an option, or removes it.
pub fn put(options: &mut Vec<ClusterOption>, name: &str, new: Option<&ClusterOption>) {
    options.retain(|option| option.name != name);
    options.extend(new.cloned());
    options.sort_by(|a, b| a.name.cmp(&b.name));
}

fn is_same(a: &ClusterOption, b: &ClusterOption) -> bool {
    a.value == b.value && a.allows_plaintext == b.allows_plaintext
}

fn find_same<'a>(options: &'a [ClusterOption], wanted: &ClusterOption) -> Option<&'a ClusterOption> {
    find(options, &wanted.name).filter(|option| is_same(option, wanted))
}

fn is_off(option: &ClusterOption) -> bool {
    matches!(option.value.as_deref(), Some("false" | ""))
}

fn is_permission(option: &ClusterOption) -> bool {
    PERMISSIONS.contains(&option.name.as_str()) && !is_off(option)
}

/// Returns whether this is only a copy of a permission. The operator may have withdrawn the original since it was made.
pub fn is_copied_permission(option: &ClusterOption) -> bool {
    option.is_implied && is_permission(option)
}

/// Returns whether a URL leads to the host and port of `origin`.
pub fn leads_to(url: &str, origin: &str) -> bool {
    url.strip_prefix(origin).is_some_and(|path| path.is_empty() || path.starts_with('/'))
}

impl Start<'_> {
    /// Returns the configuration after this start, with the version unchanged. It takes only combinations that are valid.
    pub fn merge(&self, trial: MailTrial, is_valid: impl Fn(&[ClusterOption]) -> bool) -> Configuration {
        let mut options = self.stored.options.clone();
        for family in FAMILIES {
            let mut wanted = options.clone();
            let mut replaced = options.clone();
            for name in *family {
                put(&mut wanted, name, self.choose(name, family, trial));
                put(&mut replaced, name, find(&self.own.options, name));
            }
            if wanted == options || is_valid(&wanted) {
                options = wanted;
            } else if family.iter().any(|name| self.is_changed(name)) && is_valid(&replaced) {
                // The changed option does not fit the stored ones, but it fits those with which the hub was started.
                options = replaced;
            }
        }

        for option in &mut options {
            // A hub's `--insecure-plaintext` is a permission too.
            if option.allows_plaintext && !self.has_source(option) {
                option.allows_plaintext = false;
            }
            if let Some(domain) = self.new_domain_for(option) {
                option.value = Some(domain.to_owned());
            }
        }

        let mut starts: Vec<_> = self.other_starts().chain([self.own]).cloned().collect();
        starts.sort_by_key(|start| start.hub_id);
        Configuration { version: self.stored.version, options, starts }
    }

    /// Returns whether this hub is new, and brings other mail settings than those that another hub has brought.
    pub fn contests_mail(&self) -> bool {
        let differs = |name: &str| {
            let both = find(&self.own.options, name).zip(find(&self.stored.options, name));
            both.is_some_and(|(own, stored)| !is_same(own, stored))
        };
        let is_from_hub =
            |name| find(&self.stored.options, name).is_some_and(|stored| stored.hub_id != OPERATOR);
        self.previous().is_none()
            && MAIL_ACCOUNT.into_iter().all(is_from_hub)
            && MAIL_ACCOUNT.into_iter().any(differs)
    }

    /// Returns the members that were started with another value of an option than the stored one.
    pub fn overruled_hubs(&self, name: &str) -> Vec<u64> {
        let value = find(&self.stored.options, name).and_then(|stored| stored.value.as_ref());
        let differs = |option: &ClusterOption| !option.is_implied && option.value.as_ref() != value;
        let starts = self.stored.starts.iter().filter(|start| self.members.contains(&start.hub_id));
        starts
            .filter(|start| find(&start.options, name).is_some_and(differs))
            .map(|start| start.hub_id)
            .collect()
    }

    /// Returns the stored value of an option, unless it is a permission whose source is gone.
    fn lasting(&self, name: &str) -> Option<&ClusterOption> {
        find(&self.stored.options, name).filter(|stored| !is_permission(stored) || self.has_source(stored))
    }

    fn has_source(&self, stored: &ClusterOption) -> bool {
        let is_given = |start: &StartOptions| {
            find_same(&start.options, stored).is_some_and(|option| !is_copied_permission(option))
        };
        stored.hub_id == OPERATOR || is_given(self.own) || self.other_starts().any(is_given)
    }

    /// Returns this hub's domain if `option` is a `public-url` that the server has moved away from.
    fn new_domain_for(&self, option: &ClusterOption) -> Option<&str> {
        let url = option.value.as_deref().filter(|_| option.name == PUBLIC_URL)?;
        let domain = find(&self.own.options, DOMAIN)?;
        let is_typed_here = find_same(&self.own.options, option).is_some_and(|own| !own.is_implied);
        let serves_url =
            |start: &StartOptions| find(&start.options, DOMAIN).is_some_and(|at| leads_to(url, at.value()));
        let is_served = serves_url(self.own) || self.other_starts().any(serves_url);
        if is_typed_here || self.is_typed_elsewhere(option) || is_served {
            return None;
        }

        let was_served = self.stored.starts.iter().any(serves_url);
        let is_new = self.stored.starts.iter().all(|start| find_same(&start.options, domain).is_none());
        // In a larger cluster, the URL may be a name that all hubs share.
        let is_alone = self.members == [self.own.hub_id];
        (was_served || is_new && is_alone).then(|| domain.value())
    }

    fn choose(&self, name: &str, family: &[&str], trial: MailTrial) -> Option<&ClusterOption> {
        let own = find(&self.own.options, name);
        let Some(stored) = self.lasting(name) else {
            // An implied value may be an old copy of one that the operator has removed since.
            let is_missing = |name: &&str| self.is_typed(name) && self.lasting(name).is_none();
            return own.filter(|_| {
                self.previous().is_none() || self.is_changed(name) || family.iter().any(is_missing)
            });
        };
        let takes_own = match (self.previous(), trial) {
            (Some(_), _) => self.is_changed(name) || self.is_withdrawn(stored),
            (None, MailTrial::OnlyOwnWork) if MAIL_ACCOUNT.contains(&name) => true,
            (None, MailTrial::OnlyStoredWork) if MAIL_ACCOUNT.contains(&name) => false,
            (None, _) => {
                let closes = PERMISSIONS.contains(&name) && own.is_some_and(is_off);
                stored.hub_id != OPERATOR
                    && self.is_typed(name)
                    && (closes || !self.is_typed_elsewhere(stored))
            }
        };
        if takes_own { own } else { Some(stored) }
    }

    /// Returns whether the operator has given an option a new value since this hub's previous start.
    fn is_changed(&self, name: &str) -> bool {
        let Some((previous, own)) = self.previous().zip(find(&self.own.options, name)) else { return false };
        find(previous, name)
            .is_none_or(|before| !is_same(before, own) && (before.is_implied || !own.is_implied))
    }

    /// Returns whether this hub has been the last one that was started with a stored value, and no longer is.
    fn is_withdrawn(&self, stored: &ClusterOption) -> bool {
        stored.hub_id != OPERATOR
            && self.previous().is_some_and(|previous| find_same(previous, stored).is_some())
            && find_same(&self.own.options, stored).is_none()
            && !self.is_typed_elsewhere(stored)
    }

    fn is_typed_elsewhere(&self, stored: &ClusterOption) -> bool {
        self.other_starts()
            .any(|start| find_same(&start.options, stored).is_some_and(|option| !option.is_implied))
    }

    fn is_typed(&self, name: &str) -> bool {
        find(&self.own.options, name).is_some_and(|option| !option.is_implied)
    }

    /// A hub that has replaced another one under the same id has no previous start.
    fn previous(&self) -> Option<&[ClusterOption]> {
        let is_own =
            |start: &&StartOptions| start.hub_id == self.own.hub_id && start.folder_id == self.own.folder_id;
        self.stored.starts.iter().find(is_own).map(|start| start.options.as_slice())
    }

    fn other_starts(&self) -> impl Iterator<Item = &StartOptions> {
        let is_other =
            |start: &&StartOptions| start.hub_id != self.own.hub_id && self.members.contains(&start.hub_id);
        self.stored.starts.iter().filter(is_other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads options such as `replicas=2`. A `~` marks an implied value.
    fn options(hub_id: u64, text: &str) -> Vec<ClusterOption> {
        let read = |word: &str| {
            let (name, value) = word.split_once(['=', '~']).unwrap();
            let value = Some(value.to_owned());
            ClusterOption {
                name: name.to_owned(),
                value,
                hub_id,
                is_implied: word.contains('~'),
                ..Default::default()
            }
        };
        text.split_whitespace().map(read).collect()
    }

    fn is_valid(options: &[ClusterOption]) -> bool {
        let number = |name, default: u32| {
            find(options, name).map_or(default, |one| one.value.as_ref().unwrap().parse().unwrap())
        };
        number("replicas", 3) <= number("replicas-max", 4)
    }

    fn start(stored: &Configuration, hub_id: u64, text: &str, trial: MailTrial) -> Configuration {
        let own = StartOptions { hub_id, folder_id: hub_id, options: options(hub_id, text) };
        Start { stored, own: &own, members: &[1, 2, 3] }.merge(trial, is_valid)
    }

    fn values(stored: &Configuration) -> String {
        let words =
            stored.options.iter().map(|option| format!("{}={}", option.name, option.value.as_ref().unwrap()));
        Vec::from_iter(words).join(" ")
    }

    #[test]
    #[rustfmt::skip]
    fn only_a_change_of_an_option_changes_the_cluster() {
        // Each step is the start of a hub, or an order of the operator, who has the number 0.
        for (case, steps, expected) in [
            ("one hub has it",             &[(1, ""), (2, "replicas=2"), (1, "")][..],                     "replicas=2"),
            ("the first value stays",      &[(1, "replicas=1"), (2, "replicas=2"), (2, "replicas=2")],     "replicas=1"),
            ("a changed option counts",    &[(1, "replicas=1"), (2, "replicas=1"), (2, "replicas=2")],     "replicas=2"),
            ("an added option counts",     &[(1, "replicas=1"), (2, ""), (2, "replicas=2")],               "replicas=2"),
            ("a restart undoes no order",  &[(1, "replicas=1"), (0, "replicas=2"), (1, "replicas=1")],     "replicas=2"),
            ("nor does a new hub",         &[(0, "replicas=2"), (1, "replicas=1")],                        "replicas=2"),
            ("nor does a removal",         &[(1, "replicas=1"), (0, "replicas=1"), (1, "")],               "replicas=1"),
            ("a change outranks an order", &[(1, "replicas=1"), (0, "replicas=2"), (1, "replicas=4")],     "replicas=4"),
            ("the last hub removes it",    &[(1, "replicas=1"), (2, "replicas~1"), (1, "")],               ""),
            ("another hub still has it",   &[(1, "replicas=1"), (2, "replicas=1"), (1, "")],               "replicas=1"),
            ("another value moves up",     &[(1, "replicas=1"), (2, "replicas=2"), (1, ""), (2, "replicas=2")], "replicas=2"),
            ("typed outranks inherited",   &[(2, "replicas~1"), (1, "replicas=2")],                        "replicas=2"),
            ("of two hubs the closed one", &[(1, "realtime=true"), (2, "realtime=false")],                 "realtime=false"),
            ("and never the open one",     &[(1, "realtime=false"), (2, "realtime=true")],                 "realtime=false"),
            ("an old copy stays unused",   &[(1, "replicas=2"), (2, "replicas=2"), (2, "replicas~1")],     "replicas=2"),
            ("a misfit fills no gap",      &[(1, "replicas-max=3"), (2, "replicas=4")],                    "replicas-max=3"),
            ("a change brings its family", &[(1, "replicas-max=3"), (2, ""), (2, "replicas=4")],           "replicas=4"),
        ] {
            let mut stored = Configuration::default();
            for &(hub, text) in steps {
                match hub {
                    OPERATOR => put(&mut stored.options, "replicas", options(OPERATOR, text).first()),
                    _ => stored = start(&stored, hub, text, MailTrial::Undecided),
                }
            }
            assert_eq!(values(&stored), expected, "{case}");

            for own in &stored.starts {
                let again = Start { stored: &stored, own, members: &[1, 2, 3] }.merge(MailTrial::Undecided, is_valid);
                assert!(again == stored, "{case}: h{} would change it again", own.hub_id);
            }
        }
    }

    /// Returns the configuration after a start of h1, when the cluster has no other hub.
    fn start_alone(stored: &Configuration, folder_id: u64, text: &str) -> Configuration {
        let own = StartOptions { hub_id: 1, folder_id, options: options(1, text) };
        let merge = |stored: &Configuration| {
            Start { stored, own: &own, members: &[1] }.merge(MailTrial::Undecided, is_valid)
        };
        let merged = merge(stored);
        assert!(merge(&merged) == merged, "{text} would change it again");
        merged
    }

    #[test]
    fn after_a_recovery_typed_options_count_and_other_permissions_end() {
        let lost = start_alone(&Configuration::default(), 1, "assist=true replicas=2 realtime=true");
        assert_eq!(values(&start_alone(&lost, 99, "assist=true replicas=1")), "assist=true replicas=1");
    }

    #[test]
    fn only_its_permissions_end_with_a_removed_hub() {
        for (first, removed, expected) in [
            ("", "realtime=true assist=true plugin-peers=p1 webhook-networks=a", ""),
            ("", "realtime=false replicas=2", "realtime=false replicas=2"),
            ("realtime=true", "realtime=true", "realtime=true"),
            ("webhook-networks=a", "webhook-networks=b", "webhook-networks=a"),
        ] {
            let stored = start(&Configuration::default(), 2, removed, MailTrial::Undecided);
            let stored = start(&stored, 1, first, MailTrial::Undecided);
            assert_eq!(values(&start_alone(&stored, 1, first)), expected, "{removed}");
        }

        let ordered = Configuration { options: options(OPERATOR, "realtime=true"), ..Default::default() };
        assert_eq!(values(&start_alone(&ordered, 1, "")), "realtime=true");
    }

    #[test]
    fn mail_needs_tls_once_the_hub_that_waived_it_is_removed() {
        let mut own = StartOptions { hub_id: 2, folder_id: 2, options: options(2, "smtp-url~a") };
        own.options[0].allows_plaintext = true;
        let second = Start { stored: &Configuration::default(), own: &own, members: &[1, 2] };
        let stored = start(&second.merge(MailTrial::Undecided, is_valid), 1, "", MailTrial::Undecided);
        assert!(stored.options[0].allows_plaintext);
        assert!(!start_alone(&stored, 1, "").options[0].allows_plaintext);
    }

    #[test]
    #[rustfmt::skip]
    fn links_follow_a_server_to_its_new_domain() {
        // The operator sets the URL between two starts. Another folder means a recovery.
        for (case, before, url, folder_id, after, expected) in [
            ("a changed domain",      "domain=old", "old",     1,  "domain=new",                "new"),
            ("a first domain",        "",           "old",     1,  "domain=new",                "new"),
            ("a recovery",            "domain=old", "old",     99, "domain=new public-url~old", "new"),
            ("a similar name",        "",           "new.org", 1,  "domain=new",                "new"),
            ("a path there stays",    "",           "new/a",   1,  "domain=new",                "new/a"),
            ("a later order stays",   "domain=old", "proxy",   1,  "domain=old",                "proxy"),
            ("also after a recovery", "domain=old", "proxy",   99, "domain=old",                "proxy"),
            ("a typed URL stays",     "domain=old", "old",     1,  "domain=new public-url=old", "old"),
        ] {
            let mut stored = start_alone(&Configuration::default(), 1, before);
            stored.options = options(OPERATOR, &format!("public-url={url}"));
            assert_eq!(values(&start_alone(&stored, folder_id, after)), format!("public-url={expected}"), "{case}");
        }
    }

    #[test]
    fn in_a_larger_cluster_links_leave_only_a_name_that_no_hub_has_any_more() {
        for (url, second, expected) in
            [("old", "domain=two", "new"), ("old", "domain=old", "old"), ("shared", "domain=two", "shared")]
        {
            let stored = start(&Configuration::default(), 1, "domain=old", MailTrial::Undecided);
            let mut stored = start(&stored, 2, second, MailTrial::Undecided);
            stored.options = options(OPERATOR, &format!("public-url={url}"));
            let moved = start(&stored, 1, "domain=new", MailTrial::Undecided);
            assert_eq!(values(&moved), format!("public-url={expected}"));
        }
    }

    #[test]
    fn of_two_mail_accounts_the_one_that_works_is_taken() {
        for (first, second, trial, expected) in [
            (
                "smtp-url=a mail-from=a",
                "smtp-url~b mail-from~b",
                MailTrial::OnlyOwnWork,
                "mail-from=b smtp-url=b",
            ),
            (
                "smtp-url~a mail-from~a",
                "smtp-url=b mail-from=b",
                MailTrial::OnlyStoredWork,
                "mail-from=a smtp-url=a",
            ),
            (
                "smtp-url=a mail-from=a",
                "smtp-url=b mail-from=b",
                MailTrial::Undecided,
                "mail-from=a smtp-url=a",
            ),
        ] {
            let stored = start(&Configuration::default(), 1, first, MailTrial::Undecided);
            assert_eq!(values(&start(&stored, 2, second, trial)), expected);
        }
    }
}
