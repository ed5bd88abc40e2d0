//! Tests of the newest text rules.

use proptest::prelude::*;

use super::*;
use crate::{MESSAGE_CHARS_KEPT, NAME_CHARS_MAX, ROW_BYTES_MAX, is_harmless};

fn by(name: &str, message: &str) -> Shouted {
    let author = Author { ip: "192.101.157.107", user: Some(u32::MAX), name };
    let links = Links { base_url: "http://hub.example", user: author.user, message: None, pays: true };
    shouted(author, message, links, Rules::CURRENT)
}

fn targets(message: &str) -> Vec<String> {
    let html = by("Ann", message).html;
    html.split("href=\"").skip(1).map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
}

#[test]
fn links_lead_where_they_were_typed_to() {
    let cases: &[(&str, &[&str])] = &[
        ("see http://x.example/?a=1&copy=2&lt=4", &["http://x.example/?a=1&amp;copy=2&amp;lt=4"]),
        ("http://a.example https://b.example", &["http://a.example", "https://b.example"]),
        ("ftp://c.example", &["ftp://c.example"]),
        ("(https://a.example/x)", &["https://a.example/x"]),
        ("\"https://a.example\"", &["https://a.example"]),
        ("Link:https://a.example", &["https://a.example"]),
        ("<https://a.example/x>, [a](https://b.example/y).", &["https://a.example/x", "https://b.example/y"]),
        ("https://w.example/Rust_(language)!", &["https://w.example/Rust_(language)"]),
        ("見てhttps://a.example/猫。", &["https://a.example/猫"]),
        ("HTTPS://A.example http://localhost:8080/x", &["https://A.example", "http://localhost:8080/x"]),
        ("example.org, www.example.pl", &["http://example.org", "http://www.example.pl"]),
        ("https://пример.срб/, http://例え.テスト", &["https://пример.срб/", "http://例え.テスト"]),
        ("http://a.example/?x=* *http://b.example/*", &["http://a.example/?x=*", "http://b.example/"]),
        ("report.pdf holiday.jpg main.rs README.md e.g. 5.50 ann@example.org", &[]),
        ("javascript://x.example/%0aalert(1) file:///etc/passwd", &[]),
    ];
    for (message, expected) in cases {
        assert_eq!(targets(message), *expected, "{message}");
    }
}

proptest! {
    #[test]
    fn longest_message_is_whole_harmless_and_fits_a_row(
        name in "[&<'\"😀:a]{1,3}",
        piece in "(http://|https://a\\.b/|www\\.|a\\.com|\\.jpg|youtu\\.be/|pay 1 dollar|[ &<>'\"a@😀]){1,8}",
    ) {
        let name: String = name.chars().cycle().take(NAME_CHARS_MAX).collect();
        let message = piece.chars().cycle().take(MESSAGE_CHARS_KEPT - 4).collect::<String>() + " end";
        let Shouted { text, html } = by(&name, &message);
        prop_assert_eq!(&text, &format!("{name}: {message}"));
        prop_assert!(html.ends_with(" end") && is_harmless(&html), "{}", html);
        prop_assert!(text.len() + html.len() + 400 <= ROW_BYTES_MAX, "{} and {}", text.len(), html.len());
    }
}
