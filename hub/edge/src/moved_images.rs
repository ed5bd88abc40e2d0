//! Points the images in AtomJump's markup at the address under which a recovered server is reached.
//!
//! A message's markup is stored with the address that the server had then, and its hash forbids changing it. So answers are corrected
//! on their way out. The API needs none of this, because it names images by their paths.

use loop_atomjump::Answer;
use loop_hub_gateway::{Change, Gateway};
use loop_proto::uploads::UploadName;

/// The scheme, host and port by which a browser has come.
pub struct NewOrigin(String);

impl NewOrigin {
    /// `None` unless the server is a recovered one, so that other servers' reads pay nothing.
    pub fn of(base_url: &str, gateway: &dyn Gateway) -> Option<Self> {
        let origin = origin_of(base_url);
        let is_plain = origin.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:/[]".contains(&byte));
        (is_plain && !origin.is_empty() && gateway.is_recovered()).then(|| Self(origin.to_owned()))
    }

    /// Corrects an answer, which names this `session`.
    pub fn answer(&self, answer: Answer, session: &str, gateway: &dyn Gateway) -> Answer {
        let has_images = with_images(&answer.body).is_some()
            || answer.list.iter().any(|(_, list)| with_images(list).is_some());
        if !answer.jsonp || !has_images {
            return answer;
        }
        let mut answer = answer.naming(session);
        if let Some(moved) = self.rewrite(&answer.body, |path| gateway.has_image(path)) {
            answer.body = moved.into_bytes();
        }
        answer
    }

    /// Corrects what a watcher of a forum is told.
    pub fn change(&self, mut change: Change, gateway: &dyn Gateway) -> Change {
        if let Change::List { json, .. } = &mut change
            && let Some(moved) = self.rewrite(json, |path| gateway.has_image(path))
        {
            *json = moved.into();
        }
        change
    }

    /// Returns `None` if nothing changes. Images' names are random, so one that `is_here` is not another server's.
    fn rewrite(&self, json: &[u8], is_here: impl Fn(&str) -> bool) -> Option<String> {
        let text = with_images(json)?;
        let mut rewritten = String::with_capacity(text.len());
        let mut is_address = false;
        for part in text.split_inclusive(['"', '\'']) {
            let moved = if is_address { self.moved(part, &is_here) } else { None };
            rewritten.push_str(moved.as_deref().unwrap_or(part));
            is_address =
                [r#" src=\""#, r#" href=\""#, " src='"].iter().any(|attribute| part.ends_with(attribute));
        }
        (rewritten != text).then_some(rewritten)
    }

    /// The new value of an attribute, if it is the address of an image that has moved.
    fn moved(&self, value: &str, is_here: impl Fn(&str) -> bool) -> Option<String> {
        // PHP writes a backslash before each slash.
        let url = value.replace(r"\/", "/");
        let (origin, path) = url.split_at(origin_of(&url).len());
        let (name, size) = UploadName::each_in(path).next()?;
        // Any other path could make a link to a stranger's server into a request to one of this server's scripts.
        let folder = path.trim_end_matches(['\\', '"', '\'']).strip_suffix(&name.path(size))?;
        let is_folder = folder.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-_".contains(&byte));
        (origin != self.0 && is_folder && is_here(&name.path(size))).then(|| format!("{}{path}", self.0))
    }
}

fn origin_of(url: &str) -> &str {
    url.match_indices('/').nth(2).map_or(url, |(path_at, _)| &url[..path_at])
}

fn with_images(json: &[u8]) -> Option<&str> {
    std::str::from_utf8(json).ok().filter(|text| text.contains("/upl"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_this_servers_images_move() {
        let origin = NewOrigin("https://new:2".to_owned());
        for (json, expected) in [
            (
                r#"<a href=\"http:\/\/old\/api\/images\/im\/upl7-1_HI.jpg\">"#,
                Some(r#"<a href=\"https://new:2/api/images/im/upl7-1_HI.jpg\">"#),
            ),
            (
                "<img src='http://old/images/im/upl7-1.jpg'>",
                Some("<img src='https://new:2/images/im/upl7-1.jpg'>"),
            ),
            ("<img src='https://new:2/images/im/upl7-1.jpg'>", None),
            ("<img src='http://other/images/im/upl7-9.jpg'>", None),
            ("<img src='http://other/logout.php?/images/im/upl7-1.jpg'>", None),
            (r#""http://old/images/im/upl7-1.jpg""#, None),
        ] {
            let rewritten = origin.rewrite(json.as_bytes(), |path| path.contains("upl7-1"));
            assert_eq!(rewritten.as_deref(), expected, "{json}");
        }
    }
}
