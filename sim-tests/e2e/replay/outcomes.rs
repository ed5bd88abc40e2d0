//! What cannot be the same as captured, and why.

const UNOPENED: &str =
    "reading opens no forum: until somebody writes it is told its title, and the page posts none";

const TYPED: &str = "a message is shown as it was typed: no tag is taken out of it";
const BLANK: &str = "a message in which there is nothing to be seen is none: another one stands in its place";

const GOES_ON: &str = "whoever gives a password goes on under a session id that nobody knew before";
const SUBSCRIBES: &str =
    "only a forum's owner and whoever has given its password subscribe, and only they are told of others";
const ANONYMOUS: &str = "a session that never wrote has no user to tell of";

/// A refusal differs from the captured answer in these parts.
const REFUSED: &[&str] = &["status", "content type", "body", "header"];

/// Over HTTP more shows than a peer alone lets see: what else may differ, and why.
pub const IMPROVED_HERE: &[(&str, &[&str], &str)] = &[
    ("006", &[": {"], UNOPENED),
    ("007", &["title Test"], UNOPENED),
    ("008", &[": {"], UNOPENED),
    ("058", &["header"], "a name with tags did not destroy the session"),
    ("060", &["header"], "a latitude that is no number is ignored instead of HTTP 500"),
    (
        "066",
        REFUSED,
        "a private message to a forum without an owner is refused, because nobody would read it",
    ),
    ("068", REFUSED, "a private message to a malformed id is refused"),
    (
        "071",
        &["header set-cookie", ".ses", ".res"],
        "sessionId names the session, which PHP does not look at",
    ),
    (
        "075",
        &["header set-cookie", ".ses"],
        "a session id too long for AtomJump's column is replaced by a new one",
    ),
    (
        "076",
        &["header set-cookie", ".ses"],
        "a session id too long for AtomJump's column is replaced by a new one",
    ),
    ("080", &["status", "content type", "body", "header"], "a callback that is no name is refused"),
    ("081", &["status", "content type", "body", "header"], "a callback that is no name is refused"),
    ("088", &["body"], "a number that is none is 0, as in older PHP, instead of an SQL error"),
    ("099", &["header"], "a robot gets no session"),
    ("105", &["status", "content type", "body", "header"], "a callback that is no name is refused"),
    ("109", &[": \"NEW_USER\" "], ANONYMOUS),
    ("110", &["header set-cookie"], GOES_ON),
    ("114", &[": \"FAILURE\""], SUBSCRIBES),
    ("115", &[".subscribe"], SUBSCRIBES),
    ("116", &[": \"FAILURE\""], SUBSCRIBES),
    ("118", &[".layerUser"], SUBSCRIBES),
    ("120", &["header set-cookie"], GOES_ON),
    ("122", &[": "], "whoever is logged in saves settings without giving the password again"),
    ("123", &[": "], "an address alone, which may be anybody's, subscribes nobody"),
    ("124", &[": ", "header set-cookie"], "an address is nobody's before it has a password"),
    ("125", &[": \"\""], SUBSCRIBES),
    (
        "128",
        REFUSED,
        "a private message to a website's owner does not go to somebody who has merely claimed the forum",
    ),
    ("129", &["header set-cookie"], GOES_ON),
    ("134", &[": {"], "a forum's password is needed to write, too"),
    ("137", &["header set-cookie"], GOES_ON),
    ("145", &[": "], ANONYMOUS),
    (
        "148",
        &["header set-cookie"],
        "what the page keeps of its visitor is deleted where the page has put it",
    ),
    ("150", &[".loggedIn", ".subscribeToggle"], ANONYMOUS),
    ("171", &["status", "content type", "body"], "there is a spreadsheet"),
    ("175", &["status", "body"], "an open forum is downloaded without a login, which PHP always refuses"),
    (
        "180",
        &["body \"{\\\"url\\\":\\\"http:"],
        "pictures have random names, and the answer does not repeat the file's",
    ),
    ("182", &["content type"], "the picture in the place of a missing one is ours"),
    (
        "189",
        &["status", "location", "header"],
        "only the operator's own payment page is led to, and told nobody's address",
    ),
    (
        "196",
        &[r#"body ",,,,\n2889;\"http://127.0.0.1:18080/images/im/upl414-123.jpg\";20"#],
        "authors have a column of their own, and dates and numbers have no apostrophe before them",
    ),
    ("204", &[".layerUser"], SUBSCRIBES),
    ("225", &["status", "content type", "body", "header"], "the fast host has all of AtomJump's paths"),
    ("230", &["status", "location", "content type", "body", "header"], "a page load stores no session"),
    ("237", &[": {"], UNOPENED),
    ("253", &["body"], "a quote in an address is no SQL error; this password is too short"),
    ("255", &[": \"FAILURE\""], "a stranger subscribes nobody else"),
];

/// Texts that stay different in every later list: message, ours, theirs, why.
pub const LASTING: &[(u64, &str, &str, &str)] = &[
    (
        2877,
        ": <b>bold<\\/b> <i>italic<\\/i> <a href=\\\"http:\\/\\/x.example\\/\\\">link<\\/a> 1",
        ": bold italic link 1",
        TYPED,
    ),
    (
        2878,
        ":&nbsp;&lt;script>alert(1)&lt;\\/script>&lt;img src=x onerror=alert(2)>after",
        ":&nbsp;alert(1)after",
        TYPED,
    ),
    (
        2878,
        ":&nbsp;&lt;script>alert(1)&lt;/script>&lt;img src=x onerror=alert(2)>after",
        ":&nbsp;alert(1)after",
        TYPED,
    ),
    (2878, ": <script>alert(1)<\\/script><img src=x onerror=alert(2)>after", ": alert(1)after", TYPED),
    (
        2879,
        ":&nbsp;&lt;i onmouseover=alert(1)>hover&lt;\\/i>",
        ":&nbsp;<i onmouseover=alert(1)>hover<\\/i>",
        TYPED,
    ),
    (
        2879,
        ":&nbsp;&lt;i onmouseover=alert(1)>hover&lt;/i>",
        ":&nbsp;<i onmouseover=alert(1)>hover</i>",
        TYPED,
    ),
    (2879, ": <i onmouseover=alert(1)>hover<\\/i>", ": hover", TYPED),
    (2872, ":&nbsp;not blank 2872", ":&nbsp;", BLANK),
    (2872, ": not blank 2872", ": ", BLANK),
    (2873, ":&nbsp;not blank 2873", ":&nbsp;   \\r\\n", BLANK),
    (2873, ": not blank 2873", ":    \\r\\n", BLANK),
    (2885, "&amp;y=", "&y=", "an & in a link is escaped"),
    (2881, "\\ud83d\\ude00", "????", "an emoji is kept"),
    (2881, "😀", "????", "an emoji is kept"),
    (2898, "b\\uff1cb>c\\uff1c\\/b>", "bc", "nothing of a name is dropped"),
    (2898, "b＜b>c＜/b>", "bc", "nothing of a name is dropped"),
    (2899, "192.99.102.117:416", "192.0.0.0:418", "a name with tags did not destroy the session"),
    (2919, "to twitter", "to twitter (Also sent to @someone on Twitter)", "it was not sent there"),
];

/// Whether our text of a message and theirs differ only as they should.
pub type Relation = fn(&str, &str) -> bool;

/// Texts that cannot be written down here.
pub const RELATED: &[(u64, Relation)] = &[
    // Its tags are shown, with the address in them as a link.
    (2877, |ours, theirs| {
        let typed = r#"&lt;b>bold&lt;/b> &lt;i>italic&lt;/i> &lt;a href="<a target="_blank" href="http://x.example/">http://x.example/</a>">link&lt;/a>"#;
        ours.replace('\\', "").replace(typed, "bold <i>italic</i> link") == theirs.replace('\\', "")
    }),
    // PHP cuts these.
    (2874, |ours, theirs| ours.starts_with(theirs)),
    (2875, |ours, theirs| ours.starts_with(theirs)),
    // Its author's name and address are made of a new, random session id.
    (2910, |ours, theirs| {
        let shape = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
        shape(ours) == shape(theirs)
    }),
];

/// What goes another way here and has tests of its own.
pub fn later(path: &str) -> Option<&'static str> {
    matches!(path, "/link.php" | "/clear-pass.php" | "/clear-pass-phone.php")
        .then_some("links in mails: told by the hub's test of mail")
}
