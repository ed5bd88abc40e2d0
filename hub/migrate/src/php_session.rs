//! Reads the data of a session of format 1, which is in PHP's session serialisation: `key|s:3:"Ann";key|i:414;`.

use std::collections::BTreeMap;

use loop_proto::v1;

/// The session in today's terms; `None` if it has no user, and so nothing to keep.
pub fn parse(id: String, data: &[u8]) -> Option<v1::ImportSession> {
    let values = values(str::from_utf8(data).ok()?);
    let user_id = values.get("logged-user")?.parse().ok().filter(|user| *user > 0)?;
    let text = |key| values.get(key).copied().unwrap_or_default().to_owned();
    let (name, latitude, longitude) = (text("temp-user-name"), text("lat"), text("lon"));
    Some(v1::ImportSession { id, user_id, name, latitude, longitude })
}

/// All values as text, up to the first one that cannot be read.
fn values(mut data: &str) -> BTreeMap<&str, &str> {
    let mut values = BTreeMap::new();
    while let Some((key, rest)) = data.split_once('|')
        && let Some((value, rest)) = value(rest)
    {
        values.insert(key, value);
        data = rest;
    }
    values
}

/// One value, and what follows it.
fn value(data: &str) -> Option<(&str, &str)> {
    let Some(string) = data.strip_prefix("s:") else {
        let (scalar, rest) = data.split_once(';')?;
        return Some((scalar.get(2..).unwrap_or_default(), rest));
    };
    // Only the length tells where a string ends: it may contain quotes and separators.
    let (length, string) = string.split_once(":\"")?;
    let (string, rest) = string.split_at_checked(length.parse().ok()?)?;
    Some((string, rest.strip_prefix("\";")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_reads_strings_by_their_length() {
        let data = r#"gone|N;temp-user-name|s:23:"Zoë";logged-user|i:1;"";logged-user|i:414;lat|s:4:"48.1";lon|i:0;"#;
        let session = parse("a".into(), data.as_bytes()).unwrap();
        assert_eq!((session.user_id, session.name.as_str()), (414, r#"Zoë";logged-user|i:1;""#));
        assert_eq!((session.latitude.as_str(), session.longitude.as_str()), ("48.1", "0"));
    }

    #[test]
    fn parse_skips_a_session_without_a_user() {
        for data in ["", r#"logged-user|s:0:"";"#, "logged-user|i:0;", r#"logged-user|s:9:"414";"#] {
            assert_eq!(parse("a".into(), data.as_bytes()), None, "{data}");
        }
    }
}
