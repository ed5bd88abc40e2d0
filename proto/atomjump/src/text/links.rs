//! What AtomJump turns into links and pictures: addresses after white space, `forum@`, `pay 5 dollars`, YouTube, `.jpg`.
//!
//! An address is made of characters that can stand in an attribute in either kind of quotes; anything else ends it.

use std::ops::RangeInclusive;

use linkify::{LinkFinder, LinkKind};

use super::{
    domains,
    render::Html,
    rules::{Addresses, Rules},
    strip::Piece,
    visible::is_unseen,
};
use crate::escape;

/// The schemes that become links.
const SCHEMES: [&str; 3] = ["https", "http", "ftp"];

/// Punctuation of texts without spaces between words; it stands in no address.
const WIDE_MARKS: &str = "、。，．！？；：（）「」『』【】《》〈〉“”";

/// Brackets and quotes behind which a word begins.
const OPENING: &str = "([<\"“„«（「『【";

/// Where Unicode has marks, signs and pictures beyond ASCII; what is elsewhere counts as letters. Its own table of letters grows, and each
/// compiler knows another one: hubs and volunteers' machines would make different links of one message.
const SIGNS: [RangeInclusive<char>; 12] = [
    '\u{80}'..='\u{bf}',
    '\u{d7}'..='\u{d7}',
    '\u{f7}'..='\u{f7}',
    '\u{2000}'..='\u{2bff}',
    '\u{2e00}'..='\u{2e7f}',
    '\u{3000}'..='\u{3004}',
    '\u{3008}'..='\u{3020}',
    '\u{e000}'..='\u{f8ff}',
    '\u{fe00}'..='\u{fe6f}',
    '\u{ff00}'..='\u{ffff}',
    '\u{1f000}'..='\u{1faff}',
    '\u{f0000}'..='\u{10ffff}',
];

/// Addresses that are looked at in one word. Each look reads to the end of the word, and a message may be a single one.
const TRIES_MAX: usize = 8;

/// Link texts of this many characters and more are shown as one word.
const LONG_LABEL_CHARS: usize = 50;

enum Node<'a> {
    Text(&'a str),
    OpenItalic,
    CloseItalic,
    Pay { text: &'a str, amount: &'a str, currency: &'static str },
    Forum { text: &'a str, word: &'a str },
    Address(Address<'a>),
}

impl Node<'_> {
    /// What it takes as text, characters at most.
    fn room(&self, html: &Html) -> usize {
        match self {
            Self::OpenItalic | Self::CloseItalic => 0,
            Self::Text(text) | Self::Pay { text, .. } | Self::Forum { text, .. } => html.room_for(text),
            Self::Address(address) => html.room_for(address.text),
        }
    }
}

struct Address<'a> {
    text: &'a str,
    /// `text` without its scheme.
    rest: &'a str,
    is_https: bool,
}

/// What links inside a message need to know.
#[derive(Clone, Copy, Debug)]
pub struct Links<'a> {
    /// Where payment pages and uploaded pictures are served, without trailing slash; empty if unknown.
    pub base_url: &'a str,
    /// Whom to pay.
    pub user: Option<u32>,
    /// The message, if it has been given its id before this text.
    pub message: Option<u32>,
    /// Whether there is a page for payments.
    pub pays: bool,
}

/// Writes a message's pieces, links made, into `html`.
pub fn write(html: &mut Html, pieces: &[Piece], links: Links<'_>, rules: Rules) {
    let mut nodes = Vec::new();
    for (index, piece) in pieces.iter().enumerate() {
        match piece {
            // The message follows the name's colon and its white space.
            Piece::Text(text) => split(text, index == 0, rules, links.pays, &mut nodes),
            Piece::OpenItalic => nodes.push(Node::OpenItalic),
            Piece::CloseItalic => nodes.push(Node::CloseItalic),
        }
    }
    // AtomJump gives all links of a message one scheme, so that a page served by https stays whole.
    let has_https = nodes.iter().any(|node| match node {
        Node::Address(address) => address.is_https,
        Node::Pay { .. } => links.base_url.starts_with("https://"),
        Node::Text(_) | Node::OpenItalic | Node::CloseItalic | Node::Forum { .. } => false,
    });
    let scheme = if has_https { "https" } else { "http" };
    let mut later: usize = nodes.iter().map(|node| node.room(html)).sum();
    // A message that is too long in any case loses its end, and has its links.
    let keeps_all = html.shows_as_typed() && html.has_room(later);
    for node in &nodes {
        later -= node.room(html);
        write_node(html, node, scheme, links, keeps_all.then_some(later));
    }
}

/// Whether a text would be shown with a link to an address, or with a picture.
pub fn has_link(text: &str) -> bool {
    let mut nodes = Vec::new();
    split(text, true, Rules::CURRENT, false, &mut nodes);
    nodes.iter().any(|node| matches!(node, Node::Address(_) | Node::Forum { .. }))
}

/// A text with a blank in place of each address.
pub fn without_addresses(text: &str) -> String {
    let mut nodes = Vec::new();
    split(text, true, Rules::CURRENT, false, &mut nodes);
    let rest = nodes.into_iter().map(|node| match node {
        Node::Text(text) | Node::Forum { text, .. } | Node::Pay { text, .. } => text,
        Node::Address(_) | Node::OpenItalic | Node::CloseItalic => " ",
    });
    rest.collect()
}

/// A text without the addresses in it that nobody sees, because pictures are shown in their place.
pub fn without_pictures(text: &str) -> String {
    let mut nodes = Vec::new();
    split(text, true, Rules::CURRENT, false, &mut nodes);
    let seen = |node: &Node<'_>| match node {
        Node::Text(text) | Node::Forum { text, .. } | Node::Pay { text, .. } => (*text).to_owned(),
        Node::Address(address) if picture(address.rest).is_none() => address.text.to_owned(),
        Node::Address(_) | Node::OpenItalic | Node::CloseItalic => String::new(),
    };
    nodes.iter().map(seen).collect()
}

/// `later`: so many characters must have room behind it. A link that would take it is written as the text that it is.
fn write_node(html: &mut Html, node: &Node<'_>, scheme: &str, links: Links<'_>, later: Option<usize>) {
    let (text, link) = match node {
        Node::Text(text) => return html.text(text),
        Node::OpenItalic => return html.open_italic(),
        Node::CloseItalic => return html.close_italic(),
        Node::Pay { text, amount, currency } => {
            let base = links.base_url.split_once("://").map_or("", |(_, base)| base);
            let user = links.user.map(|id| id.to_string()).unwrap_or_default();
            let message = links.message.map(|id| id.to_string()).unwrap_or_default();
            let link = format!(
                "<a target=\"_blank\" href=\"{scheme}://{base}/p2p-payment.php?user_id={user}&amount={amount}\
                 &currencyCode={currency}&msgid={message}\">{text}</a>"
            );
            (*text, link)
        }
        Node::Forum { text, word } => {
            let link = format!("<a target=\"_blank\" href=\"{scheme}://{word}.atomjump.com\">{word}@</a>");
            (*text, link)
        }
        Node::Address(address) => (address.text, link_to(address, scheme, links, html.rules())),
    };
    if later.is_some_and(|later| !html.has_room(html.length_of(&link) + later)) {
        return html.text(text);
    }
    html.space_before_link();
    html.element(&link);
}

fn link_to(address: &Address<'_>, scheme: &str, links: Links<'_>, rules: Rules) -> String {
    let Address { text, rest, .. } = *address;
    let is_complete = rules.is_complete();
    let escaped = |text: &str| if is_complete { escape::attr(text) } else { text.to_owned() };
    let scheme = scheme_of(text).filter(|_| is_complete).unwrap_or(scheme);
    let mut target = rest.to_owned();
    let source = match is_complete || text.len() == rest.len() {
        true => escaped(&format!("{scheme}://{rest}")),
        false => text.to_owned(),
    };
    let shown = if let Some(video) = youtube_video(rest) {
        format!(
            "<img class=\"img-responsive\" width=\"80%\" src=\"https://img.youtube.com/vi/{video}/0.jpg\">\
             <img src=\"https://atomjump.com/images/play.png\" width=\"32\" height=\"32\" border=\"0\">"
        )
    } else if let Some(stem) = picture(rest) {
        if is_upload(&source, links.base_url) {
            target = format!("{stem}_HI.jpg");
            format!("<img src=\"{source}\" class=\"img-responsive\" width=\"80%\" border=\"0\">")
        } else {
            format!("<img src='{source}'  class='img-responsive' width='80%' border='0'>")
        }
    } else if text.chars().count() >= LONG_LABEL_CHARS {
        "Expand".to_owned()
    } else {
        match text.strip_suffix(".atomjump.com").filter(|word| is_word(word)) {
            Some(word) => format!("{word}@"),
            None => escaped(text),
        }
    };
    let target = escaped(&target);
    format!("<a target=\"_blank\" href=\"{scheme}://{target}\">{shown}</a>")
}

/// Splits text into words that are links and the text between them.
fn split<'a>(text: &'a str, after_space: bool, rules: Rules, pays: bool, nodes: &mut Vec<Node<'a>>) {
    let mut begin = 0;
    let mut at = 0;
    let mut at_word = after_space;
    let mut tries = 0;
    while at < text.len() {
        let rest = &text[at..];
        let begins_url =
            || scheme_of(rest).is_some() && !text[..at].ends_with(|c: char| c.is_ascii_alphanumeric());
        let found = match rules {
            Rules::Complete(addresses) if begins_url() => {
                tries += 1;
                (tries <= TRIES_MAX).then(|| url(rest, addresses)).flatten()
            }
            _ if !at_word => None,
            Rules::Complete(_) => phrase(rest, pays).or_else(|| {
                // `report.pdf` looks like a host, too.
                begins_with_site(rest).then(|| tries += 1)?;
                (tries <= TRIES_MAX).then(|| address(rest))?
            }),
            Rules::WithoutTags | Rules::AsTyped => phrase(rest, pays).or_else(|| address(rest)),
        };
        if let Some((node, length)) = found {
            if begin < at {
                nodes.push(Node::Text(&text[begin..at]));
            }
            nodes.push(node);
            at += length;
            begin = at;
            at_word = false;
            continue;
        }
        let c = rest.chars().next().expect("at is before the end, on a character");
        at_word =
            c.is_ascii_whitespace() || rules.is_complete() && (c.is_whitespace() || OPENING.contains(c));
        if ends_word(c) {
            tries = 0;
        }
        at += c.len_utf8();
    }
    if begin < text.len() {
        nodes.push(Node::Text(&text[begin..]));
    }
}

/// The link that is no address at the start of `rest`, and its length in bytes.
fn phrase(rest: &str, pays: bool) -> Option<(Node<'_>, usize)> {
    pay(rest).filter(|_| pays).or_else(|| forum(rest))
}

fn ends_word(c: char) -> bool {
    c.is_whitespace() || c.is_control() || !c.is_ascii() && WIDE_MARKS.contains(c)
}

/// Looks no further than the host, because a word without spaces may have thousands of beginnings.
fn begins_with_site(rest: &str) -> bool {
    let (host, tail) = rest.split_at(rest.find(|c| !is_in_host(c)).unwrap_or(rest.len()));
    domains::is_site(host.trim_end_matches('.'), tail.starts_with('/'))
}

fn is_in_host(c: char) -> bool {
    is_letter(c) || matches!(c, '-' | '.' | '_')
}

fn scheme_of(text: &str) -> Option<&'static str> {
    let is_it = |scheme: &&str| {
        text.split_at_checked(scheme.len())
            .is_some_and(|(typed, rest)| typed.eq_ignore_ascii_case(scheme) && rest.starts_with("://"))
    };
    SCHEMES.into_iter().find(is_it)
}

/// An address with a scheme, as far as linkify takes it.
fn url(rest: &str, addresses: Addresses) -> Option<(Node<'_>, usize)> {
    let scheme = scheme_of(rest)?;
    let ends = |c: char| ends_word(c) || matches!(c, '»' | '…');
    let word = &rest[..rest.find(ends).unwrap_or(rest.len())];
    let length = match addresses {
        Addresses::Ascii => url_length(word)?,
        Addresses::International => {
            // linkify knows only top-level domains in ASCII, so it gets a copy with such letters, of the same length.
            let latin = |c: char| match !c.is_ascii() && is_letter(c) {
                true => "a".repeat(c.len_utf8()),
                false => c.to_string(),
            };
            let length = url_length(&word.chars().map(latin).collect::<String>())?;
            length + usize::from(word.get(length - 1..).is_some_and(|end| end.starts_with("=*")))
        }
    };
    let text = word.get(..length)?;
    let address =
        Address { text, rest: text.get(scheme.len() + "://".len()..)?, is_https: scheme == "https" };
    Some((Node::Address(address), text.len()))
}

fn url_length(word: &str) -> Option<usize> {
    let found = LinkFinder::new().kinds(&[LinkKind::Url]).links(word).next()?;
    (found.start() == 0).then(|| found.end())
}

/// `pay 5.50 dollars`
fn pay(rest: &str) -> Option<(Node<'_>, usize)> {
    let word = rest.get(..3).filter(|word| word.eq_ignore_ascii_case("pay"))?;
    let after = &rest[word.len()..];
    let amount_at = rest.len() - after.trim_start_matches(' ').len();
    let amount_length = rest[amount_at..].bytes().take_while(|b| b.is_ascii_digit() || *b == b'.').count();
    let amount = &rest[amount_at..amount_at + amount_length];
    if amount_at == word.len() || amount_length > 12 || amount.parse::<f64>().is_err() {
        return None;
    }
    let after = &rest[amount_at + amount_length..];
    let unit_at = rest.len() - after.trim_start_matches(' ').len();
    let unit: &str = &rest[unit_at..][..rest[unit_at..].bytes().take_while(u8::is_ascii_alphabetic).count()];
    let currency = match unit.to_ascii_lowercase().as_str() {
        "pound" | "pounds" => "GBP",
        "dollar" | "dollars" => "USD",
        _ => return None,
    };
    let length = unit_at + unit.len();
    (unit_at > amount_at + amount_length)
        .then_some((Node::Pay { text: &rest[..length], amount, currency }, length))
}

/// `test@`
fn forum(rest: &str) -> Option<(Node<'_>, usize)> {
    let length = rest.bytes().take_while(|b| is_word_byte(*b)).count();
    let word = &rest[..length];
    let after = rest[length..].strip_prefix('@')?;
    let ends = !after.starts_with(|c: char| is_letter(c) || c == '_');
    let text = &rest[..=length];
    (is_word(word) && ends).then_some((Node::Forum { text, word }, text.len()))
}

/// `http://example.com/path`, `www.example.com`
fn address(rest: &str) -> Option<(Node<'_>, usize)> {
    // Most words are none, which shows at a glance.
    rest.bytes().take_while(|byte| !byte.is_ascii_whitespace()).find(|byte| *byte == b'.')?;
    let ends = |c: char| ends_word(c) || "\"'<>`\\".contains(c);
    let text = without_marks(&rest[..rest.find(ends).unwrap_or(rest.len())]);
    let lower = text.get(..8).unwrap_or(text).to_ascii_lowercase();
    let scheme = ["https://", "http://", "ftp://"].into_iter().find(|scheme| lower.starts_with(scheme));
    let address = &text[scheme.map_or(0, str::len)..];

    let (host, mut tail) = address.split_at(address.find(|c| !is_in_host(c)).unwrap_or(address.len()));
    if let Some(port) = tail.strip_prefix(':') {
        let digits = port.bytes().take_while(u8::is_ascii_digit).count();
        if digits == 0 || digits > 5 {
            return None;
        }
        tail = &port[digits..];
    }
    let is_host = host.contains('.') && host.split('.').all(|label| !label.is_empty());
    let last_label = host.rsplit('.').next().unwrap_or_default();
    // Without a scheme `5.50` and `e.g.` look like hosts too.
    let is_named =
        scheme.is_some() || (last_label.len() >= 2 && last_label.bytes().all(|b| b.is_ascii_alphabetic()));
    let is_path = tail.is_empty() || tail.starts_with(['/', '?', '#']);
    let found = Address { text, rest: address, is_https: scheme == Some("https://") };
    (is_host && is_named && is_path).then_some((Node::Address(found), text.len()))
}

/// An address without the marks that end the sentence around it. A bracket that was opened in it belongs to it.
fn without_marks(mut text: &str) -> &str {
    let unopened = |open, close| text.matches(close).count().saturating_sub(text.matches(open).count());
    let (mut round, mut square) = (unopened('(', ')'), unopened('[', ']'));
    loop {
        text = text.trim_end_matches(['.', ',', ';', ':', '!', '?']);
        match text.as_bytes().last() {
            Some(b')') if round > 0 => round -= 1,
            Some(b']') if square > 0 => square -= 1,
            _ => return text,
        }
        text = &text[..text.len() - 1];
    }
}

fn youtube_video(address: &str) -> Option<&str> {
    let path = address.strip_prefix("youtu.be/").or_else(|| address.strip_prefix("www.youtu.be/"))?;
    let length = path.bytes().take_while(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_')).count();
    (length > 0).then(|| &path[..length])
}

/// The address of a picture without its ending, which cameras write in capitals.
fn picture(address: &str) -> Option<&str> {
    let stem = address.get(..address.len().checked_sub(".jpg".len())?)?;
    address[stem.len()..].eq_ignore_ascii_case(".jpg").then_some(stem)
}

/// Whether the picture was uploaded here, so that it has a larger twin.
fn is_upload(url: &str, base_url: &str) -> bool {
    !base_url.is_empty() && url.strip_prefix(base_url).is_some_and(|path| path.starts_with("/images/im/upl"))
}

/// Whether it is a letter or a digit, as far as that matters here.
fn is_letter(c: char) -> bool {
    let is_sign = || is_unseen(c) || SIGNS.iter().any(|signs| signs.contains(&c));
    c.is_ascii_alphanumeric() || !c.is_ascii() && !is_sign()
}

fn is_word(word: &str) -> bool {
    !word.is_empty() && word.len() <= 63 && word.bytes().all(is_word_byte)
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}
