//! Links in mails. Anyone who follows one can read the mail to an account's address, so what the link allows
//! needs no login.
//!
//! Links are not stored. Each one contains what it allows, for which account and until when, and a code that
//! is made with a key derived from the group secret. So every hub can verify it, also while the secret is
//! being changed. The code for a new password also depends on the old one's hash, so that link works once.
//!
//! The code is a signature, so that a backup can have a key that recognises links and makes none. The links in mails
//! of releases up to 0.2.0 have an HMAC instead. Hubs recognise that too, because a link to unsubscribe never expires.

use data_encoding::HEXLOWER_PERMISSIVE;
use loop_net::secret::Secret;
use loop_proto::{
    ids::{EmailKey, ForumId, HubTime},
    sites::Scope,
    v1::LinkKey,
};
use loop_raft_store::machine::{
    HubState,
    sites::{Kind, Value},
};
use ring::{
    hmac,
    signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey},
};

/// What is said before the code, bytes: what it allows, the forum, until when, the account.
const SAID_BYTES: usize = 1 + 4 + 4 + 16;
/// Length of the code as an HMAC and as a signature, bytes.
const CODE_BYTES: [usize; 2] = [32, 64];
/// What that key is for. Whoever gets a mail can try secrets until one makes its code, so the key is one that takes long to make.
const PURPOSE: &[u8] = b"loop-server-p2p, links in mails";

const MINUTE_MS: u64 = 60_000;
/// How long somebody may take to choose a new password.
const PASSWORD_MINUTES: u64 = 60;
/// How long somebody may take to confirm an address.
const ADDRESS_MINUTES: u64 = 7 * 24 * 60;

/// What whoever follows a link may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Allows {
    /// To give the account another password.
    NewPassword,
    /// To say that the account is theirs.
    ConfirmAddress,
    /// To get no more mail about a forum.
    Unsubscribe(ForumId),
    /// To give an account the address that the link names.
    NewAddress,
    /// To say that the address is theirs which this guest has left in a site. Such links name the site in place of an account.
    ConfirmContact(u32),
    /// To have this user get no more mail from a site.
    LeaveSite(u32),
    /// To continue as this guest of a site.
    Resume(u32),
}

/// What somebody shows who follows a link: their own words until [`Links::is_ours`] has looked at it.
pub struct Shown {
    /// What it would allow.
    pub allows: Allows,
    /// For which account.
    pub account: EmailKey,
    until_minutes: u32,
    code: Vec<u8>,
}

/// Makes links, and knows them again.
pub struct Links {
    public_url: String,
    /// Those of the secret, and then of the one before.
    keys: Vec<(hmac::Key, Ed25519KeyPair)>,
}

impl Links {
    /// Links begin with `public_url` and are made by `secret`; those that were made by the `old` one are known too. Takes some 20 ms for
    /// each.
    pub fn new(public_url: String, secret: &Secret, old: Option<&Secret>) -> Self {
        let keys = std::iter::once(secret).chain(old).map(|secret| {
            let key = secret.code_key(PURPOSE);
            // No link begins with these words, so no mail has this code.
            let pair = Ed25519KeyPair::from_seed_unchecked(hmac::sign(&key, b"seed").as_ref());
            (key, pair.expect("any 32 bytes are a seed"))
        });
        Self { public_url, keys: keys.collect() }
    }

    pub(crate) fn public_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.keys.iter().map(|(_, pair)| pair.public_key().as_ref())
    }

    /// Where they lead, without a slash at the end.
    pub fn public_url(&self) -> &str {
        &self.public_url
    }

    /// The address of a link that is sent `now` to whoever has this account, which has the `password` (its hash).
    pub fn make(&self, allows: Allows, account: EmailKey, password: &str, now: HubTime) -> String {
        let script = match allows {
            Allows::NewPassword => "clear-pass.php?action",
            Allows::Unsubscribe(_) | Allows::LeaveSite(_) => "unsubscribe.php?d",
            _ => "link.php?d",
        };
        format!("{}/{script}={}", self.public_url, self.token(allows, account, password, now))
    }

    /// What stands behind that address's `=`. For links about a site, `password` is the address to which they are sent.
    pub(crate) fn token(&self, allows: Allows, account: EmailKey, password: &str, now: HubTime) -> String {
        let said = said(allows, account, until_minutes(allows, now));
        let (_, pair) = &self.keys[0];
        let code = pair.sign(&signed(allows, &said, password));
        HEXLOWER_PERMISSIVE.encode(&[&said, code.as_ref()].concat())
    }

    /// Whether hubs have made this link, and it still holds `now` that the account has this `password` (its hash).
    pub fn is_ours(&self, shown: &Shown, password: &str, now: HubTime) -> bool {
        self.is_by(&[], shown, password, now)
    }

    /// The same, also for the links of a group whose backup was restored here.
    pub(crate) fn is_valid(&self, state: &HubState, shown: &Shown, password: &str, now: HubTime) -> bool {
        let entries = state.sites().of_kind(Scope::GROUP, Kind::Restoration);
        let restored =
            entries.filter_map(|entry| if let Value::LinkKey(key) = &entry.value { Some(key) } else { None });
        self.is_by(&Vec::from_iter(restored), shown, password, now)
    }

    fn is_by(&self, restored: &[&LinkKey], shown: &Shown, password: &str, now: HubTime) -> bool {
        let signed = signed(shown.allows, &said(shown.allows, shown.account, shown.until_minutes), password);
        // Whoever finds the old server's disk must not be able to make new links.
        let restored = restored.iter().filter(|key| {
            shown.until_minutes <= until_minutes(shown.allows, HubTime(key.retired_at_s.saturating_mul(1000)))
        });
        let mut public_keys = self.public_keys().chain(restored.map(|key| &key.public_key[..]));
        now.0 / MINUTE_MS < u64::from(shown.until_minutes)
            && (self.keys.iter().any(|(key, _)| hmac::verify(key, &signed, &shown.code).is_ok())
                || public_keys
                    .any(|key| UnparsedPublicKey::new(&ED25519, key).verify(&signed, &shown.code).is_ok()))
    }
}

impl Shown {
    /// Reads what stands behind a link's `=`. `None`: that was never one.
    pub fn read(text: &str) -> Option<Self> {
        let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok()?;
        let code = bytes.get(SAID_BYTES..).filter(|code| CODE_BYTES.contains(&code.len()))?.to_vec();
        let number = |at: usize| u32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        let allows = match (bytes[0], ForumId::new(number(1))) {
            (1, None) => Allows::NewPassword,
            (2, None) => Allows::ConfirmAddress,
            (3, Some(forum)) => Allows::Unsubscribe(forum),
            (4, None) => Allows::NewAddress,
            (5, _) => Allows::ConfirmContact(number(1)),
            (6, _) => Allows::LeaveSite(number(1)),
            (7, _) => Allows::Resume(number(1)),
            _ => return None,
        };
        let account = bytes[9..SAID_BYTES].try_into().ok()?;
        Some(Self { allows, account: EmailKey(account), until_minutes: number(5), code })
    }
}

/// When a link ends that is made at this time.
fn until_minutes(allows: Allows, now: HubTime) -> u32 {
    let minutes = match allows {
        Allows::NewPassword => PASSWORD_MINUTES,
        Allows::ConfirmAddress | Allows::NewAddress | Allows::ConfirmContact(_) | Allows::Resume(_) => {
            ADDRESS_MINUTES
        }
        Allows::Unsubscribe(_) | Allows::LeaveSite(_) => u32::MAX.into(),
    };
    u32::try_from(now.0 / MINUTE_MS + minutes).unwrap_or(u32::MAX)
}

fn said(allows: Allows, account: EmailKey, until_minutes: u32) -> Vec<u8> {
    let (kind, forum): (u8, _) = match allows {
        Allows::NewPassword => (1, 0),
        Allows::ConfirmAddress => (2, 0),
        Allows::Unsubscribe(forum) => (3, forum.get()),
        Allows::NewAddress => (4, 0),
        Allows::ConfirmContact(user) => (5, user),
        Allows::LeaveSite(user) => (6, user),
        Allows::Resume(user) => (7, user),
    };
    [&[kind][..], &forum.to_be_bytes(), &until_minutes.to_be_bytes(), &account.0].concat()
}

/// What the code is made of.
fn signed(allows: Allows, said: &[u8], password: &str) -> Vec<u8> {
    let password =
        if matches!(allows, Allows::ConfirmAddress | Allows::Unsubscribe(_)) { "" } else { password };
    [said, password.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: HubTime = HubTime(1_790_000_000_000);

    fn links(secret: &str, old: Option<&str>) -> Links {
        let [secret, old] =
            [Some(secret), old].map(|secret| secret.map(|text| Secret::from(text.to_owned())));
        Links::new("https://chat.example".into(), &secret.unwrap(), old.as_ref())
    }

    fn after(minutes: u64) -> HubTime {
        HubTime(NOW.0 + minutes * MINUTE_MS)
    }

    fn shown(address: &str) -> Shown {
        Shown::read(address.rsplit('=').next().unwrap()).unwrap()
    }

    #[test]
    fn a_link_to_a_new_password_holds_for_an_hour_and_until_there_is_one() {
        let (links, ann) = (links("group secret", None), EmailKey::of("ann@x.org"));
        let address = links.make(Allows::NewPassword, ann, "hash", NOW);
        assert!(address.starts_with("https://chat.example/clear-pass.php?action=01"), "{address}");
        let shown = shown(&address);
        assert!(shown.allows == Allows::NewPassword && shown.account == ann);
        assert!(links.is_ours(&shown, "hash", after(59)));
        assert!(!links.is_ours(&shown, "hash", after(60)) && !links.is_ours(&shown, "new hash", NOW));
    }

    #[test]
    fn whoever_changes_anything_of_a_link_has_none() {
        let (links, ann) = (links("group secret", None), EmailKey::of("ann@x.org"));
        let allows = Allows::Unsubscribe(ForumId::new(7).unwrap());
        let address = links.make(allows, ann, "hash", NOW);
        assert!(links.is_ours(&shown(&address), "any hash", after(1_000_000)));
        let token = address.rsplit('=').next().unwrap();
        for at in 0..token.len() {
            let digit = if &token[at..=at] == "0" { "1" } else { "0" };
            let changed = format!("{}{digit}{}", &token[..at], &token[at + 1..]);
            assert!(Shown::read(&changed).is_none_or(|shown| !links.is_ours(&shown, "hash", NOW)), "{at}");
        }
        for nonsense in ["", "+1", &token[1..], &format!("ü{}", &token[2..]), &"0".repeat(token.len())] {
            assert!(Shown::read(nonsense).is_none(), "{nonsense}");
        }
    }

    #[test]
    fn a_restored_key_recognises_only_links_from_before_the_restore() {
        let (old, new) = (links("old", None), links("new", None));
        let public_key = old.public_keys().next().unwrap().to_vec().into();
        let key = LinkKey { public_key, retired_at_s: after(5).seconds() };
        let link = |at| shown(&old.make(Allows::NewPassword, EmailKey::of("ann@x.org"), "hash", at));
        assert!(old.is_ours(&link(NOW), "hash", NOW) && !new.is_ours(&link(NOW), "hash", NOW));
        for (made, password, now, is_valid) in
            [(0, "hash", 9, true), (0, "other", 9, false), (0, "hash", 60, false), (6, "hash", 9, false)]
        {
            assert_eq!(
                new.is_by(&[&key], &link(after(made)), password, after(now)),
                is_valid,
                "{made} {password} {now}"
            );
        }
    }

    #[test]
    fn a_link_with_an_hmac_is_recognised() {
        let links = links("group secret", None);
        let said = said(Allows::Unsubscribe(ForumId::new(7).unwrap()), EmailKey::of("ann@x.org"), u32::MAX);
        let code = hmac::sign(&links.keys[0].0, &said);
        let token = HEXLOWER_PERMISSIVE.encode(&[&said, code.as_ref()].concat());
        assert!(links.is_ours(&shown(&token), "hash", NOW));
    }

    #[test]
    fn links_survive_a_change_of_the_secret_for_as_long_as_the_old_one_is_named() {
        let address = links("old", None).make(Allows::ConfirmAddress, EmailKey::of("ann@x.org"), "", NOW);
        assert!(links("new", Some("old")).is_ours(&shown(&address), "", after(60)));
        assert!(!links("new", None).is_ours(&shown(&address), "", after(60)));
    }
}
