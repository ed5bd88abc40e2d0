//! Posts become rows and come back, and the grammar of annotations stays as released hubs read it.

use loop_proto::{
    ids::{HubTime, MessageId},
    php_params::{self, Limits, Params},
};
use proptest::prelude::*;

use super::{
    mentions::People,
    post::{Post, PostError, Recipient},
    *,
};
use crate::{
    Call, Given, Session, TextRules,
    annotations::is_emoji,
    endpoints::shout::{Draft, markers},
};

fn params(post: &Post) -> Params {
    let form = php_params::form(post.to_form().iter().map(|(name, value)| (*name, value.as_slice())));
    Params::parse(b"", form.as_bytes(), Limits::default()).unwrap()
}

fn row_of(post: &Post, marker: &str) -> v1::MessageStored {
    let request = v1::ClientRequest { text_rules: TextRules::NEWEST, ..Default::default() };
    let id = MessageId::new(7).unwrap();
    let call = Call::of(
        &request,
        params(post),
        None,
        Given { message_id: Some(id), open_message: None },
        HubTime(0),
    );
    Draft::of(&call, Session::of(None)).message(id, None, marker)
}

proptest! {
    #[test]
    fn an_allowed_name_and_text_come_back_as_typed(
        name in "([a-c :\"'<&+%é➁()]|: | ➁|𐍈){1,45}",
        text in "([a-c :\"'<>&+%`\n\r@]|: |http://x.org|</em>| <em title='Edited'>|\\PC){1,60}",
        (rank, to, reply_to) in (0..10_usize, 0..3_u32, 0..3_u32),
    ) {
        let recipient = if to == 0 { Recipient::Everybody } else { Recipient::User(to) };
        let post = Post { recipient, reply_to: MessageId::new(reply_to), ..Post::new(&name, &text) };
        if post.check().is_ok() {
            prop_assert_eq!(&Post::from_form(&params(&post)), &post);
            let marker = markers().nth(rank).unwrap();
            let row = row_of(&post, &marker);
            let message = Message::from_row(&row);
            prop_assert_eq!((message.author.name, message.author.mark(), message.text), (&*name, marker.trim(), &*text));
            prop_assert_eq!((message.is_private(), message.reply_to().unwrap_or(0)), (to != 0, reply_to));
            prop_assert_eq!(&message.to_row(), &row);
        }
    }

    #[test]
    fn any_row_is_written_as_it_was_read(author_name in "[ab: ➁]{0,4}", text in "[ab: ➁]{0,9}", html in "\\PC{0,20}") {
        let row = v1::MessageStored { author_name, text, html, ..Default::default() };
        prop_assert_eq!(&Message::from_row(&row).to_row(), &row);
    }
}

#[test]
fn only_what_would_be_altered_is_refused() {
    let (quotes, long) = (format!("Tom{}", "\"".repeat(49)), "x".repeat(50));
    let cases = [
        ("Support: Ann", "hello", Ok(())),
        ("C++ fan 100%", "a+b %41", Ok(())),
        (&quotes, "hello", Ok(())),
        ("Ann ➁", "hello", Ok(())),
        ("I <3 tea", "hello", Ok(())),
        ("", "hello", Ok(())),
        ("Ann", " \n", Err(PostError::Empty)),
        ("Ann", "a\0b", Err(PostError::Nul)),
        ("<b>Ann", "hello", Err(PostError::Name)),
        ("An\nn", "hello", Err(PostError::Name)),
        (" ", "hello", Err(PostError::Name)),
        (&format!("{long}a: b"), "hello", Err(PostError::LongName)),
        (&format!("{long}a:"), "hello", Err(PostError::LongName)),
        (&format!("{long} ➁"), "hello", Err(PostError::LongName)),
    ];
    for (name, text, expected) in cases {
        assert_eq!(Post::new(name, text).check(), expected, "{name}");
    }
}

#[test]
fn the_longest_name_is_the_one_mentioned() {
    let rows = ["Ann", "Ann Lee", "Ann-Marie", "李"].map(|name| row_of(&Post::new(name, "hi"), ""));
    let mut people = People::default();
    people.learn(rows.iter().chain([&row_of(&Post::new("Ann", "hi"), " ➁")]));
    let cases: [(&str, &[&str]); 14] = [
        ("@ann", &["Ann"]),
        ("hi @Ann, and (@ANN)", &["Ann"]),
        ("你好@ann你好 @李", &["Ann", "李"]),
        ("@Ann Lee and @Ann-Marie", &["Ann Lee", "Ann-Marie"]),
        ("@Ann Leeds", &["Ann"]),
        ("@Ann - hello", &["Ann"]),
        ("@Ann ➁", &["Ann➁"]),
        ("a ` @Ann", &["Ann"]),
        ("@Ann-Sophie @Ann ➂", &[]),
        ("ann @anna @anné bob@ann.org", &[]),
        ("https://example.org/@ann example.org/@ann", &[]),
        ("https://example.org @李/@ann", &["李", "Ann"]),
        ("`@Ann`", &[]),
        ("```\n@Ann\n```", &[]),
    ];
    for (text, expected) in cases {
        let named = people.mentioned_in(text).map(|author| format!("{}{}", author.name, author.mark()));
        assert_eq!(named.collect::<Vec<_>>(), expected, "{text}");
    }
}

/// `apply` reads who has reacted out of the markup, and hubs compare the result. Another reading needs a new feature level.
#[test]
fn the_grammar_of_annotations_is_that_of_level_18() {
    let read = |html: &str| {
        let (body, Annotations { reply, is_edited, reactions }) = Annotations::split(html);
        let reactions: Vec<_> =
            reactions.iter().map(|one| format!("{}{:?}", one.emoji, one.user_ids)).collect();
        format!("{body}|{:?}|{is_edited}|{}", reply.map(|reply| (reply.id, reply.name)), reactions.join(""))
    };
    let all = "hi <em title='Reply to 7'>(↩ Ann)</em> <em title='Edited'>(edited)</em> <em title='Reaction of 1 2'>👍 2</em> \
               <em title='Reaction of 3'>❤️ 1</em>";
    assert_eq!(read(all), "hi|Some((7, \"Ann\"))|true|👍[1, 2]❤️[3]");
    assert_eq!(read("hi <em title='Reaction of +5 05'>©</em>"), "hi|None|false|©[5, 5]");
    for other in [
        "hi <em title='Reaction of 1'>a 1</em>",
        "hi <em title='Reaction of '>👍 0</em>",
        "hi <em title='Reaction of 1  2'>👍 2</em>",
        "hi <em title='Reaction of 4294967296'>👍 1</em>",
        "hi <em title='Reaction of 1'><b>👍 1</em>",
        "hi<em title='Reaction of 1'>👍 1</em>",
        "hi <em title=\"Reaction of 1\">👍 1</em>",
        "hi <em title='Reaction of 1'>👍 1</em> ",
        "hi <em title='Reaction of 1'>👍 1</em> <em title='Pinned'>(pinned)</em>",
        "hi <em title='Reaction of 1'>👍 1</em> <em title='Reply to 7'>Ann</em>",
    ] {
        assert_eq!(read(other), format!("{other}|None|false|"));
    }
}

/// The same holds for what counts as an emoji.
#[test]
fn the_emoji_are_those_of_level_18() {
    let ranges = |text: fn(char) -> String| {
        let mut ranges: Vec<(u32, u32)> = Vec::new();
        for code in ('\0'..=char::MAX).filter(|c| is_emoji(&text(*c))).map(u32::from) {
            match ranges.last_mut().filter(|(_, last)| last + 1 == code) {
                Some((_, last)) => *last = code,
                None => ranges.push((code, code)),
            }
        }
        ranges.iter().map(|(first, last)| format!("{first:x}-{last:x}")).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(
        ranges(String::from),
        "a9-a9 ae-ae 203c-203c 2049-2049 2122-2122 2139-2139 2190-27bf 2b00-2bff 1f000-1faff"
    );
    assert_eq!(
        ranges(|c| format!("©{c}")),
        "a9-a9 ae-ae 200d-200d 203c-203c 2049-2049 2122-2122 2139-2139 2190-27bf 2b00-2bff fe0f-fe0f 1f000-1faff e0020-e007f"
    );
    assert!(is_emoji(&"👍".repeat(10)) && !is_emoji(&"👍".repeat(11)));
}
