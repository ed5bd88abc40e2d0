//! Reads `--join-token`, which may be an invitation link, a join code, a join string or a bare token.

use loop_net::{
    join_code::{JoinCode, restore, wrong_link},
    tls::GroupKey,
};

use super::{error::ConfigError, hubs::JoinToken};

/// Returns the text as the hubs have handed it out.
pub fn read(pasted: &str) -> Result<String, ConfigError> {
    match wrong_link(pasted) {
        Some(why) => Err(ConfigError::WrongLink(why.to_owned())),
        None => Ok(restore(pasted)?),
    }
}

/// What hubs are shown to join, and by which key they are known.
pub fn permission(handed_out: &str) -> Result<(JoinToken, Option<GroupKey>), ConfigError> {
    if let Some(code) = JoinCode::read(handed_out)? {
        return Ok((JoinToken::new(code.token()), Some(code.key())));
    }
    let (token, key) = GroupKey::split(handed_out)?;
    Ok((JoinToken::new(token), key))
}
