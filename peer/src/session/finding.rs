//! Searches a forum for a hub's readers. Owns how many messages are looked at for one answer.

use loop_atomjump::find::Sought;
use prost::Message;

use crate::backend::{BackendError, ForumPage, PAGE_BYTES_MAX};

/// Messages looked at for one answer: some hundredths of a second of work. Whoever wants more asks again.
const LOOKED_AT_MAX: usize = 5000;
/// Messages taken from the disk at once.
const PAGE: usize = 500;

/// Messages older than `before` that have what is sought, newest first, at most `limit`. Where the search has ended before the forum does,
/// the last one is the last that was looked at, whatever it says. `page` gives all that may match, at most so many at a time.
pub fn find(
    sought: &Sought,
    mut before: Option<(u64, u32)>,
    limit: usize,
    page: impl Fn(Option<(u64, u32)>, usize) -> Result<ForumPage, BackendError>,
) -> Result<ForumPage, BackendError> {
    let (mut found, mut bytes, mut looked_at) = (ForumPage::default(), 0, 0);
    loop {
        let ForumPage { messages, complete, .. } = page(before, PAGE)?;
        for message in messages {
            looked_at += 1;
            before = Some((message.shouted_at_s, message.id));
            let is_found = sought.is_in(&message);
            bytes += if is_found { message.encoded_len() } else { 0 };
            // Half of what fits, so that the last one fits as well.
            let is_full = found.messages.len() + 1 >= limit || bytes > PAGE_BYTES_MAX / 2;
            let is_over = looked_at == LOOKED_AT_MAX || (is_found && is_full);
            if is_found || is_over {
                found.messages.push(message);
            }
            if is_over {
                return Ok(found);
            }
        }
        if complete {
            return Ok(ForumPage { complete, ..found });
        }
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::*;

    /// Searches a forum of messages 1 to `count`, each at the time of its number, of which every tenth is about tea. The ids of what is
    /// found, and whether that is all.
    fn search(count: u32, before: u32, limit: usize) -> (Vec<u32>, bool) {
        let message = |id: u32| {
            let text = if id.is_multiple_of(10) { "Ann: Tea" } else { "Ann: coffee" };
            v1::MessageStored { id, text: text.into(), shouted_at_s: id.into(), ..Default::default() }
        };
        let page = |before: Option<(u64, u32)>, limit: usize| {
            let end = before.map_or(count, |(_, id)| id - 1);
            let messages: Vec<_> = (1..=end).rev().take(limit).map(message).collect();
            Ok(ForumPage { complete: messages.len() < limit, messages, ..ForumPage::default() })
        };
        let sought = Sought::read("tea").unwrap();
        let found = find(&sought, Some((before.into(), before)), limit, page).unwrap();
        (found.messages.iter().map(|message| message.id).collect(), found.complete)
    }

    #[test]
    fn all_that_is_found_comes_newest_first_and_no_more_than_was_asked_for() {
        assert_eq!(search(1200, 41, 100), (vec![40, 30, 20, 10], true));
        assert_eq!(search(1200, 41, 2), (vec![40, 30], false));
        assert_eq!(search(1200, 1, 2), (vec![], true));
    }

    #[test]
    fn where_there_is_too_much_to_look_at_the_last_one_says_where_to_go_on() {
        let (ids, is_all) = search(12_000, 9_999, 1000);
        assert_eq!((ids.len(), ids[0], ids[499], is_all), (501, 9_990, 5_000, false));
        assert_eq!(ids[500], 4_999, "it is about coffee");
    }
}
