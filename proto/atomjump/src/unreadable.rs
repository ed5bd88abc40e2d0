//! Keeps encrypted messages that a recovery or an import cannot decrypt.
//!
//! Such a row becomes a *placeholder*: an ordinary message with a notice, whose markup has the ciphertext in an empty element. So
//! reads, checks, backups and erasures need no special case. `hubctl decrypt` brings the original back when its key is found.

use loop_proto::{
    ids::ForumId,
    v1::{self, fact::Kind},
};

use crate::{
    encryption::{DecryptError, MARKER, MessageKey, is_encrypted},
    escape,
    import::{BEFORE_BOUND_DATE, BEFORE_CIPHERTEXT, Raised, sanitized},
};

/// What readers see in place of the text.
pub const NOTICE: &str = "[This message cannot be decrypted.]";
/// This and [`BEFORE_CIPHERTEXT`] enclose the ids to which the ciphertext is bound, and the envelope without its brackets.
const AFTER_CIPHERTEXT: &str = "'></i>";

/// Whether a row of a file was encrypted by hubs. A dump of AtomJump may have any markup, so the text must say so too.
pub fn is_ciphertext(row: &v1::MessageStored) -> bool {
    is_encrypted(row) && row.text == MARKER
}

/// Decrypts a row with the one of `keys` that it names. A plain row stays as it is, and so does a row that fails.
pub fn decrypt_with(keys: &[MessageKey], row: &mut v1::MessageStored) -> Result<(), DecryptError> {
    if !is_encrypted(row) {
        return Ok(());
    }
    let mut attempts = keys.iter().map(|key| key.decrypt(row));
    attempts.find(|result| *result != Err(DecryptError::OtherKey)).unwrap_or(Err(DecryptError::OtherKey))
}

/// Makes the placeholder for an encrypted row. It has only the notice if the ciphertext is malformed, or longer than that of any post.
pub fn placeholder(row: v1::MessageStored) -> v1::MessageStored {
    let text = format!("{}: {NOTICE}", row.author_name);
    let notice = escape::attr(&text);

    let v1::MessageStored { forum_id, id, .. } = row;
    let author = row.author_id.unwrap_or(0);
    let recipient = row.whisper_to_id.unwrap_or(0);
    let envelope = row.html.trim_matches(['<', '>']);
    let is_well_formed = !envelope.contains(['\'', '<', '>']);
    let html = format!(
        "{notice}{BEFORE_CIPHERTEXT}{forum_id} {id} {author} {recipient} {envelope}{AFTER_CIPHERTEXT}"
    );

    let bare = v1::MessageStored { text, html: notice, ..row };
    sanitized(v1::MessageStored { html, ..bare.clone() }).ok().filter(|_| is_well_formed).unwrap_or(bare)
}

/// The encrypted row that a placeholder has in it.
///
/// Hubs change only ids and the date. All other bound columns come from the placeholder, so a visitor cannot reuse its markup in a post.
pub fn ciphertext_in(row: &v1::MessageStored) -> Option<v1::MessageStored> {
    let (inside, _) = row.html.split_once(BEFORE_CIPHERTEXT)?.1.split_once(AFTER_CIPHERTEXT)?;
    let (shouted_at_s, inside) =
        match inside.strip_prefix(BEFORE_BOUND_DATE).and_then(|dated| dated.split_once(' ')) {
            Some((date, rest)) => (date.parse().ok()?, rest),
            None => (row.shouted_at_s, inside),
        };
    let mut parts = inside.splitn(5, ' ');
    let mut number = || parts.next()?.parse::<u32>().ok();
    let forum_id = number()?;
    let id = number()?;
    let author_id = Some(number()?).filter(|user| *user != 0);
    let whisper_to_id = Some(number()?).filter(|user| *user != 0);

    let text = MARKER.to_owned();
    let html = format!("<{}>", parts.next()?);
    Some(v1::MessageStored {
        id,
        forum_id,
        text,
        html,
        author_id,
        whisper_to_id,
        shouted_at_s,
        ..row.clone()
    })
    .filter(is_encrypted)
}

/// Whether a row is a placeholder with another author or recipient than its ciphertext.
///
/// An import that changes users' ids makes such rows. From a peer they are not believed, because it could have named itself.
pub fn has_other_readers(row: &v1::MessageStored) -> bool {
    let readers = |row: &v1::MessageStored| [row.author_id.unwrap_or(0), row.whisper_to_id.unwrap_or(0)];
    ciphertext_in(row).is_some_and(|inner| readers(&inner) != readers(row))
}

/// The message that a placeholder stands for, if one of `keys` decrypts it.
pub fn original(keys: &[MessageKey], placeholder: &v1::MessageStored) -> Option<v1::MessageStored> {
    let mut row = ciphertext_in(placeholder)?;
    decrypt_with(keys, &mut row).ok()?;
    row.shouted_at_s = placeholder.shouted_at_s;

    // If an import has changed the ids, only those of author and recipient are known here. Other people's reactions are dropped.
    let users = [row.author_id.zip(placeholder.author_id), row.whisper_to_id.zip(placeholder.whisper_to_id)];
    let has_same_ids = row.id == placeholder.id && users.iter().flatten().all(|(old, new)| old == new);
    let user_last = if has_same_ids { u32::MAX } else { 0 };
    let ids = Raised {
        messages: placeholder.id.checked_sub(row.id)?,
        had: v1::ImportHead { message_first: 1, message_last: u32::MAX, user_first: 1, user_last },
        joined: users.into_iter().flatten().collect(),
        keeps_sessions: true,
        ..Raised::default()
    };
    match ids.row(Kind::MessageStored(row), ForumId::new(placeholder.forum_id), u64::MAX)? {
        Kind::MessageStored(row) => Some(row),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        annotations::Annotations, import::redated, markup::is_harmless, restored::restored,
        view::ROW_BYTES_MAX,
    };

    fn keys() -> [MessageKey; 2] {
        [[1; 32], [2; 32]].map(MessageKey::new)
    }

    fn whisper(id: u32, author: u32, reacting: &[u32]) -> v1::MessageStored {
        let reactions = vec![v1::Reaction { emoji: "👍".into(), user_ids: reacting.to_vec() }];
        restored(v1::MessageStored {
            id,
            forum_id: 178,
            text: "<Ann>: psst".into(),
            html: Annotations { reactions, ..Default::default() }.join("psst".into()),
            active: true,
            author_id: Some(author),
            author_name: "<Ann>".into(),
            whisper_to_id: Some(author + 1),
            whisper_to_address: "0.0.0.0".into(),
            ..Default::default()
        })
    }

    fn without_key(mut row: v1::MessageStored) -> v1::MessageStored {
        keys()[1].encrypt(&mut row);
        placeholder(row)
    }

    #[test]
    fn the_key_brings_the_original_back_also_under_other_ids() {
        let written = whisper(9, 414, &[415, 500]);
        let kept = without_key(written.clone());
        assert!(is_harmless(&kept.html) && kept.text.ends_with(NOTICE));
        assert_eq!(original(&keys()[..1], &kept), None);
        assert_eq!(original(&keys(), &kept), Some(written));

        let imported = v1::MessageStored { id: 109, author_id: Some(614), whisper_to_id: Some(615), ..kept };
        assert_eq!(original(&keys(), &imported), Some(whisper(109, 614, &[615])));
    }

    #[test]
    fn a_change_of_the_readers_or_the_time_is_noticed() {
        let kept = without_key(whisper(9, 414, &[]));
        assert!(!has_other_readers(&kept));
        assert!(has_other_readers(&v1::MessageStored { whisper_to_id: Some(7), ..kept.clone() }));

        let public = v1::MessageStored { whisper_to_address: String::new(), ..kept.clone() };
        let later = v1::MessageStored { shouted_at_s: 1, ..kept };
        assert_eq!([public, later].map(|row| original(&keys(), &row)), [None, None]);
    }

    #[test]
    fn a_placeholder_whose_date_is_corrected_still_decrypts() {
        let dated = |shouted_at_s| v1::MessageStored { shouted_at_s, ..whisper(9, 414, &[]) };
        let corrected = redated(redated(without_key(dated(900)), 800), 700);
        assert!(is_harmless(&corrected.html));
        assert_eq!(original(&keys(), &corrected), Some(dated(700)));

        let had = v1::ImportHead { message_first: 1, message_last: 9, user_first: 1, user_last: 500 };
        let same_ids = Raised { had, keeps_sessions: true, ..Raised::default() };
        let imported = same_ids.row(Kind::MessageStored(without_key(dated(900))), ForumId::new(178), 600);
        let Some(Kind::MessageStored(imported)) = imported else { panic!("{imported:?}") };
        assert_eq!(original(&keys(), &imported), Some(dated(600)));
    }

    #[test]
    fn the_longest_message_is_kept() {
        // A placeholder repeats its author's name, and escapes these characters.
        let mut written = v1::MessageStored { author_name: "\"".repeat(100), ..whisper(9, 414, &[]) };
        written.text = "x".repeat(ROW_BYTES_MAX - 400);

        let kept = without_key(written.clone());
        assert_eq!(original(&keys(), &kept), Some(written));
    }

    #[test]
    fn a_ciphertext_that_no_message_can_hold_leaves_only_the_notice() {
        let long = without_key(v1::MessageStored { text: "x".repeat(50_000), ..whisper(9, 414, &[]) });
        let html = "<encrypted 1 '></i><b>shown</b><i title='>".to_owned();
        let malformed = placeholder(v1::MessageStored { html, ..whisper(9, 414, &[]) });
        for row in [long, malformed] {
            assert!(row.html.ends_with(NOTICE), "{}", row.html);
        }
    }
}
