//! The tokens with which sites' bots call.
//!
//! A bot acts in a session whose key is a hash of its token. No session id has that key, because what is hashed is no valid id. So a
//! token works only where its right is checked, and hubs and peers store nothing with which anybody could act as the bot.

use sha2::{Digest, Sha256};

use crate::{session::key_of, sites::Scope, v1::BotRight};

/// Begins every token, so that secret scanners can find one, and hubs can tell it from a proxy's own credentials.
pub const PREFIX: &str = "loopbot_";

/// Begins the key of every bot's session, and of some others.
pub const KEY_PREFIX: &str = "bot";

/// Stands in the `sub` of a revoked bot's identity, so that its messages do not pass for those of a signed-on user.
pub const REVOKED_SUB: &str = "\u{1}revoked bot";

/// A token as a bot presents it. It does not print.
#[derive(Clone)]
pub struct BotToken(String);

impl BotToken {
    /// A new token of a site.
    pub fn new(site: Scope, random: [u8; 16]) -> Self {
        Self(format!("{PREFIX}{}_{:032x}", site.site_id(), u128::from_be_bytes(random)))
    }

    /// The token in a header `Authorization`; `None` if that has other credentials.
    pub fn of_header(value: &[u8]) -> Option<Self> {
        let (scheme, token) = std::str::from_utf8(value).ok()?.split_once(' ')?;
        (scheme.eq_ignore_ascii_case("bearer") && token.trim().starts_with(PREFIX))
            .then(|| Self(token.trim().to_owned()))
    }

    /// The text, for the owner who has made it.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// The site that it names.
    pub fn site(&self) -> Option<Scope> {
        Scope::of_site(self.0.strip_prefix(PREFIX)?.rsplit_once('_')?.0.as_bytes())
    }

    /// The key of the bot's session.
    pub fn session_key(&self) -> String {
        key_of(&format!("{KEY_PREFIX} {}", self.0))
    }

    /// A secret in the form of a session id, by which the bot's resent messages are recognised. It is not that of the bot's session.
    pub fn resend_secret(&self) -> String {
        key_of(&self.0)
    }
}

/// The subject of the identity that holds the user of the bot with this session.
pub fn subject(session_key: &str) -> [u8; 16] {
    let hash = Sha256::new().chain_update(b"bot:").chain_update(session_key).finalize();
    *hash.first_chunk().expect("SHA-256 has 32 bytes")
}

impl BotRight {
    /// Its name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unspecified => "do nothing",
            Self::Read => "read",
            Self::Write => "write",
            Self::Moderate => "moderate",
        }
    }

    /// The right of this name.
    pub fn named(name: &str) -> Option<Self> {
        [Self::Read, Self::Write, Self::Moderate].into_iter().find(|right| right.name() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::is_session_id;

    #[test]
    fn a_token_names_its_site_and_is_no_session_id() {
        let site = Scope::new_site([7; 16]);
        let made = BotToken::new(site, [9; 16]);
        let token = BotToken::of_header(format!("bearer  {}", made.expose()).as_bytes()).unwrap();
        assert!(token.site() == Some(site) && token.session_key() == made.session_key());
        assert!(!is_session_id(token.expose().as_bytes()) && is_session_id(token.session_key().as_bytes()));
        assert_ne!(key_of(&token.resend_secret()), token.session_key());
        assert!(
            BotToken::of_header(b"Bearer of-a-proxy").is_none()
                && BotToken::of_header(b"Basic loopbot_x").is_none()
        );
    }
}
