//! Join codes and strings as mail and chat programs pass them on.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::*;

const HUBS: &str = "hub1.example:9080,[2001:db8::1]:9081,my-hub.example";

fn code() -> JoinCode {
    JoinCode::new([9, 8, 7, 6, 5, 4, 3, 2, 1], GroupKey::of(b"a public key"))
}

#[test]
fn a_mangled_join_code_is_restored() {
    let (code, bare) = (code().to_string(), code().to_string().replace('-', ""));
    let clean = format!("hub1.example/{code}");
    for text in [
        format!("{clean}."),
        format!("<{clean}>"),
        format!("(“{clean}”)!"),
        format!("**{clean}**"),
        format!("HTTPS://{clean}/"),
        format!("Your code: {clean}. Thank you, Ann"),
        format!("Hello Ann, this is the code:\n\n{clean}\n\nRegards\nBob (https://bob.example/)"),
        format!("{clean} <http://{clean}>"),
        format!("hub1.example<http://hub1.example>/{code}"),
        format!("[{clean}](http://{clean})"),
        format!("<http://{clean}|{clean}>"),
        format!("```\n{clean}\n```"),
        format!("> hub1.example/{}\r\n> {}", &code[..26], &code[26..]),
        format!("hub1.example/{}=\r\n{}", &code[..26], &code[26..]),
        format!("hub1.example/{} > {}", &code[..30], &code[30..]),
        format!("hub1.example/{bare}."),
        format!("hub1.example/{} {}", &bare[..25], &bare[25..]),
        format!("hub1.example%2F{code}"),
        clean.replace('-', "\u{2212}"),
        clean.replace('-', "-\u{200b}"),
    ] {
        assert_eq!(restore(&text), Ok(clean.clone()), "{text}");
    }
    assert_eq!(restore(&format!("`{bare}`")), Ok(code));
}

#[test]
fn an_invitation_link_is_its_join_code() {
    let clean = format!("{HUBS}/{}", code());
    for page in ["https://chat.example/join", "http://[::1]:8080/loop-server/join"] {
        let link = format!("{page}#{clean}");
        let wrapped = (1..link.len()).map(|at| format!("> {}\r\n> {}", &link[..at], &link[at..]));
        let framed =
            [format!("Order #3, see {link}."), format!("{link} <{link}>"), format!("[Join]({link})")];
        for text in wrapped.chain(framed) {
            assert_eq!(restore(&text), Ok(clean.clone()), "{text}");
        }
        assert_eq!(restore(&link[..link.len() - 12]), Err(Mistyped::Groups(8)));
    }
    assert_eq!(restore("to/join#ken"), Ok("to/join#ken".to_owned()), "another token stays as it is");
}

/// Returns what mail, chat, shells and link scanners make of a link.
fn forms_of(link: &str) -> Vec<String> {
    let escape = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
    let scanned =
        |link: &str| format!("https://scanner.example/?url={}&data=05%7C02&reserved=0", escape(link));
    let tracker =
        format!("{}utm_source=a%20b&ref=https://c.example/#", if link.contains('?') { '&' } else { '?' });
    let short = &link[..link.len() - 20];
    let mut forms = vec![
        format!("Your link: {link}\nThanks, see https://bob.example/#top"),
        link.replace("http", "Http").replace('/', "/\u{200b}"),
        link.replace('#', &tracker),
        format!("{link}?utm_source=mail&fbclid=a/b"),
        link.replace('#', "%23"),
        link.replace("/join", "/join/").replace("/devices", "/devices/"),
        link.replace('#', "\\#").replace('?', "\\?").replace('/', "\\/"),
        link.replace('-', "%E2%80%91"),
        link.replace('-', "-<wbr>"),
        format!("{} > {}", &link[..45], &link[45..]),
        format!("<a href=\"{link}\">{short}…</a>"),
        format!("[{short}…]({link})"),
        format!("&lt;{link}&gt;"),
        format!("<{link}|Join us>"),
        format!("{link}<{}>", scanned(link)),
        scanned(&scanned(link)),
        format!("https://scanner.example/v3/__{}__;Iw!!a-b$", link.replace('#', "*")),
        format!(
            "https://scanner.example/v2/url?u={}&d=a-23",
            escape(link).replace("%2F", "_").replace('%', "-")
        ),
    ];
    let long = scanned(link);
    forms.extend((1..long.len()).map(|at| format!("> {}\r\n> {}", &long[..at], &long[at..])));
    forms
}

#[test]
fn links_of_both_kinds_survive_trackers_and_scanners() {
    let server = "https://chat.example/Loop";
    let clean = format!("{HUBS}/{}", code());
    for text in forms_of(&format!("{server}/join#{clean}")) {
        assert_eq!((restore(&text), wrong_link(&text)), (Ok(clean.clone()), None), "{text}");
    }
    for text in forms_of(&format!("{server}/devices?invitation#{}", code())) {
        assert_eq!(JoinCode::of_device_link(&text), Ok(Some((server.to_owned(), code()))), "{text}");
        assert!(wrong_link(&text).is_some_and(|why| why.contains("loop-device")), "{text}");
    }
}

#[test]
fn a_link_does_not_take_the_host_of_another_one() {
    let text = format!("See https://wiki.example/help and join: chat.example/devices?invitation#{}", code());
    assert_eq!(JoinCode::of_device_link(&text), Ok(Some(("chat.example".to_owned(), code()))));
}

#[test]
fn a_link_that_was_cut_off_is_named() {
    for end in ["", "/", "?utm_source=mail", "#", "#hub1.example:9080/"] {
        let why = wrong_link(&format!("https://chat.example/join{end}"));
        assert!(why.is_some_and(|why| why.contains("cut off")), "{end}");
    }
    let cut = format!("https://chat.example/join#{HUBS}/{}&utm_source=a-b", &code().to_string()[..47]);
    assert_eq!(restore(&cut), Err(Mistyped::Groups(8)));
    assert_eq!((wrong_link("to/join#ken"), wrong_link("http://token")), (None, None));
}

#[test]
fn a_word_before_the_address_never_becomes_part_of_it() {
    for before in ["Code\n", "Hi,\n", "Thanks.\n", "www.site.example\n", "use "] {
        let restored = restore(&format!("{before}hub1.example/{}", code())).unwrap();
        // No address has a space, so every program refuses this one.
        assert_eq!(
            restored,
            format!("{} hub1.example/{}", before.trim_end_matches([',', ' ', '\n']), code())
        );
    }
}

#[test]
fn a_redirecting_host_is_not_taken_for_the_hub() {
    let restored = restore(&format!("https://links.example/?url=hub1.example%2F{}", code()));
    assert_eq!(restored, Ok(format!("links.example ?url=hub1.example/{}", code())));
}

#[test]
fn a_damaged_join_code_is_never_taken_for_a_token() {
    let (code, bare) = (code().to_string(), code().to_string().replace('-', ""));
    let other = JoinCode::new([1; SECRET_BYTES], GroupKey::of(b"another key"));
    for (text, wrong) in [
        (format!("{}{}", &bare[..17], &bare[18..]), Mistyped::Group(4)),
        (format!("{}Z{}", &bare[..2], &bare[2..]), Mistyped::Group(1)),
        (format!("{}Ж{}", &bare[..47], &bare[48..]), Mistyped::Group(10)),
        (format!("{code}A"), Mistyped::Group(10)),
        (bare[..30].to_owned(), Mistyped::Groups(6)),
        (format!("{code}-ABCDE"), Mistyped::Groups(11)),
        (format!("{code} or hub2.example/{other}"), Mistyped::Groups(20)),
        (format!("{code}\n{other}"), Mistyped::Groups(20)),
    ] {
        assert_eq!(restore(&format!("hub1.example/{text}")), Err(wrong), "{text}");
    }
    assert!(restore(&format!("hub1.example {bare}")).is_err(), "the slash is missing");
}

#[test]
fn a_join_string_loses_its_envelope_and_its_token_stays() {
    let clean = GroupKey::of(b"a public key").behind("hub1.example:9080/\"to–ken\" =/");
    for text in [
        clean.clone(),
        format!("<http://{clean}>."),
        format!("“{clean}”"),
        format!("> {}\r\n> {}", &clean[..50], &clean[50..]),
    ] {
        assert_eq!(restore(&text), Ok(clean.clone()), "{text}");
    }
    for token in ["\"quoted\"", " spaced ", "<to/ken>.", "http://to–ken"] {
        assert_eq!(restore(token), Ok(token.to_owned()));
    }
}

/// Some of what mail programs do, chosen by `rng`.
fn mangle(hubs: &str, code: &str, rng: &mut StdRng) -> String {
    let mut pick = |choices: &[&'static str]| choices[rng.random_range(0..choices.len())];
    let dash = pick(&["-", "", " ", " - ", "\u{2011}", "\u{2013}", "\u{2212}", "\u{ff0d}"]);
    let (open, scheme) =
        (pick(&["", "<", "(", "\"", "„", "`", "Code: "]), pick(&["", "http://", "https://"]));
    let close = pick(&["", ".", ">", ").", "”,", "/", "。", "\n\nThanks"]);
    let line_end = pick(&["\n", "\r\n", " \r\n", "\n> ", "\r\n>> ", "\n    ", "=\r\n"]);
    let invisible = pick(&["\u{200b}", "\u{ad}", "\u{feff}", "\u{2060}", "\u{200e}"]);
    let (is_wide, is_lower) = (rng.random_bool(0.2), rng.random_bool(0.2));
    let code = if is_lower { code.to_lowercase() } else { code.to_owned() }.replace('-', dash);
    let width = rng.random_range(20..100);
    let mut text = open.to_owned();
    for (at, c) in format!("{scheme}{hubs}/{code}").chars().enumerate() {
        text += if at % width == width - 1 { line_end } else { "" };
        text += if rng.random_bool(0.03) { invisible } else { "" };
        let wide = char::from_u32(u32::from(c) + 0xfee0).filter(|_| is_wide && c.is_ascii_graphic());
        text.push(wide.unwrap_or(c));
    }
    text + close
}

#[test]
fn any_join_code_survives_mail_and_any_typo_in_it_is_named() {
    for seed in 0..2000 {
        let mut rng = StdRng::seed_from_u64(seed);
        let code = JoinCode::new(rng.random(), GroupKey::of_bytes(rng.random())).to_string();
        let mangled = mangle(HUBS, &code, &mut rng);
        assert_eq!(restore(&mangled), Ok(format!("{HUBS}/{code}")), "seed {seed}: {mangled:?}");

        let (group, mut typo) = (rng.random_range(0..GROUPS), code.into_bytes());
        let at = 6 * group + rng.random_range(0..=GROUP);
        let was = DIGITS.iter().position(|digit| *digit == typo[at]).unwrap();
        typo[at] = DIGITS[(was + rng.random_range(1..32)) % 32];
        let mangled = mangle(HUBS, &String::from_utf8(typo).unwrap(), &mut rng);
        assert_eq!(restore(&mangled), Err(Mistyped::Group(group + 1)), "seed {seed}: {mangled:?}");
    }
}
