//! Settings as editors, shells and env files leave them.

use std::{
    ffi::{OsStr, OsString},
    net::SocketAddr,
    path::{Path, PathBuf},
};

use clap::{Parser, ValueEnum};
use serde::Deserialize;

use super::{value::expand_home, *};
use crate::tls::GroupKey;

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Engine {
    Sled,
}

#[derive(Debug, Default, PartialEq, Parser, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct Example {
    #[arg(long, env = "OWNERS")]
    owners: Option<String>,
    #[arg(long, env = "NAME")]
    name: Option<String>,
    #[arg(long, env = "HUB", value_delimiter = ',')]
    hub: Vec<String>,
    #[arg(long, env = "ANCHOR", num_args = 0..=1, default_missing_value = "true")]
    anchor: Option<bool>,
    #[arg(long, env = "PLAIN")]
    plain: bool,
    #[arg(long, env = "COUNT")]
    count: Option<u32>,
    #[arg(long, env = "LISTEN")]
    listen: Option<SocketAddr>,
    #[arg(long, env = "ENGINE")]
    engine: Option<Engine>,
    #[arg(long, env = "DIR")]
    dir: Option<PathBuf>,
    #[arg(long, env = "SECRET", hide_env_values = true)]
    secret: Option<String>,
    #[arg(long, env = "TOKEN", hide_env_values = true)]
    join_token: Option<String>,
    #[arg(long, env = "URL", hide_env_values = true)]
    smtp_url: Option<String>,
    #[arg(long, env = "MEMORY")]
    memory_mib: Option<u64>,
}

fn started(flags: &[&str], variables: &[(&str, &str)]) -> Result<(Example, Vec<String>), clap::Error> {
    let arguments: Vec<OsString> = ["example"].iter().chain(flags).map(Into::into).collect();
    let variable =
        |name: &OsStr| variables.iter().find(|(key, _)| name == *key).map(|(_, value)| value.into());
    parse_from(&arguments, &variable, &["owners"])
}

fn with(name: &str, value: &str) -> Example {
    started(&[], &[(name, value)]).unwrap().0
}

fn file(text: &str) -> Result<Example, SyntaxError> {
    from_toml::<Example, Example>(text, &["owners"])
}

/// A setting as a flag, a variable and a key of a file.
fn in_three_ways(flag: &str, variable: &str, value: &str) -> [Option<Example>; 3] {
    let as_flag = started(&[&format!("--{flag}={value}")], &[]).ok().map(|(example, _)| example);
    let as_variable = started(&[], &[(variable, value)]).ok().map(|(example, _)| example);
    [as_flag, as_variable, file(&format!("{flag} = {value:?}")).ok()]
}

#[test]
fn sizes_in_mib_may_name_a_unit() {
    let taken = [("512", 512), ("512M", 512), ("1GB", 1024), ("2 GiB", 2048), ("0", 0)];
    let refused = ["1500K", "1.5G", "-1", "G", "5 pages"].map(|text| (text, None));
    for (text, mib) in taken.map(|(text, mib)| (text, Some(mib))).into_iter().chain(refused) {
        let read = in_three_ways("memory-mib", "MEMORY", text).map(|example| example?.memory_mib);
        assert_eq!(read, [mib; 3], "{text}");
    }
}

#[test]
fn only_the_scheme_of_an_address_loses_its_capitals() {
    for example in in_three_ways("smtp-url", "URL", "Smtp://Ann:Pass@host") {
        assert_eq!(example.unwrap().smtp_url.as_deref(), Some("smtp://Ann:Pass@host"));
    }
    assert_eq!(with("NAME", "Https://a").name.as_deref(), Some("Https://a"));
}

#[test]
fn variables_lose_quotes_spaces_and_line_ends() {
    for value in
        ["\"ann,bob\"", "'ann,bob' ", "ann,bob\r", "“ann,bob”", "\"ann\", \"bob\"", "\"ann,bob\" # ours"]
    {
        assert_eq!(with("OWNERS", value).owners.as_deref(), Some("ann,bob"), "{value:?}");
    }
    for value in ["\"Chat\" <chat@example.org>", "attic #2", "Ann's"] {
        assert_eq!(with("NAME", value).name.as_deref(), Some(value));
    }
    assert_eq!(with("HUB", "\"a:1, b:2,\" ").hub, ["a:1", "b:2"]);
    assert_eq!(with("COUNT", " 7 # at most").count, Some(7));
    assert_eq!(with("LISTEN", "'127.0.0.1:1'\u{a0}").listen, "127.0.0.1:1".parse().ok());
    assert_eq!(with("ENGINE", "Sled ").engine, Some(Engine::Sled));
    assert_eq!(with("URL", "\"smtp://a:b@c\"").smtp_url.as_deref(), Some("smtp://a:b@c"));
}

#[test]
fn switches_take_the_usual_words_and_no_others() {
    for (words, meant) in [(["True", "yes ", "1", "\"ON\""], true), (["FALSE", "no", "0\r", "'off'"], false)]
    {
        for word in words {
            assert_eq!(
                (with("ANCHOR", word).anchor, with("PLAIN", word).plain),
                (Some(meant), meant),
                "{word}"
            );
        }
    }
    assert!(started(&[], &[("PLAIN", "perhaps")]).unwrap_err().to_string().contains("perhaps"));
}

#[test]
fn an_empty_variable_is_not_set_unless_empty_is_a_value() {
    for name in ["NAME", "HUB", "ANCHOR", "PLAIN", "COUNT", "DIR", "SECRET", "TOKEN", "URL"] {
        for value in ["", "\"\"", " \r"] {
            assert_eq!(with(name, value), Example::default(), "{name}={value:?}");
        }
    }
    assert_eq!(with("OWNERS", "").owners.as_deref(), Some(""));
}

#[test]
fn a_flag_overrides_a_variable_and_help_shows_no_secret() {
    let variables = [("COUNT", "many"), ("PLAIN", "no"), ("HUB", "a:1"), ("SECRET", "hush")];
    let (read, _) =
        started(&["--count", "3", "--plain", "--hub", "b:2", "--name", "“attic”"], &variables).unwrap();
    assert_eq!((read.count, read.plain, read.hub), (Some(3), true, vec!["b:2".to_owned()]));
    assert_eq!(read.name.as_deref(), Some("attic"));
    let help = started(&["--help"], &variables).unwrap_err().to_string();
    assert!(help.contains("[env: SECRET]") && !help.contains("hush"), "{help}");
}

#[test]
fn a_secret_keeps_its_quotes_with_a_warning() {
    let (read, warnings) = started(&[], &[("SECRET", "\"hush\" \r"), ("TOKEN", "let me in \r")]).unwrap();
    assert_eq!((read.secret.as_deref(), read.join_token.as_deref()), (Some("\"hush\""), Some("let me in ")));
    assert!(warnings.len() == 2 && warnings[0].contains("SECRET") && !warnings[0].contains("hush"));
    let handed_out = GroupKey::of(b"a public key").behind("hush");
    let (read, warnings) = started(&[], &[("SECRET", &format!("\"{handed_out}\""))]).unwrap();
    assert_eq!((read.secret, warnings.len()), (Some(handed_out), 0));
    let read = file("secret = '\"a“b”\"'\njoin-token = \" x–y \"\nanchor = True").unwrap();
    assert_eq!((read.secret.as_deref(), read.join_token.as_deref()), (Some("\"a“b”\""), Some(" x–y ")));
}

#[test]
fn a_leading_tilde_is_the_home_folder() {
    let expanded = |path: &str| expand_home(path.into(), Some(Path::new("/home/ann")));
    for (path, meant) in [("~/peer", "/home/ann/peer"), ("${HOME}/a", "/home/ann/a"), ("a/~/b", "a/~/b")] {
        assert_eq!(expanded(path), Ok(meant.into()));
    }
    for path in ["~bob/peer", "$DATA/peer", "%APPDATA%/peer"] {
        assert!(expanded(path).unwrap_err().contains("full path"), "{path}");
    }
    let meant = std::env::home_dir().map(|home| home.join("peer"));
    assert_eq!((with("DIR", "\"~/peer\"").dir, file("dir = '~/peer'").unwrap().dir), (meant.clone(), meant));
}

#[test]
fn toml_is_read_as_editors_and_people_write_it() {
    let clean = "name = \"Ann’s attic\"\nowners = \"ann,bob\"\nhub = [\"a:1\", \"b:2\"]\nanchor = true\ncount = 7\nengine = \"sled\"\n";
    let expected = file(clean).unwrap();
    assert_eq!((expected.name.as_deref(), expected.count), (Some("Ann’s attic"), Some(7)));
    for text in [
        clean.replace('\n', "\r"),
        clean.replace(" =", "\u{a0}="),
        clean.replace("= \"", "= “").replace("\"\n", "”\n"),
        clean.replace("\"Ann’s attic\"", "‘Ann’s attic’ # ours"),
        clean.replace("attic\"", "attic”"),
        clean.replace("\"Ann’s attic\"", "Ann’s attic # ours"),
        clean.replace("true", "True"),
        clean.replace("true", "1"),
        clean.replace("true", "\"yes\""),
        clean.replace('7', "\"7\""),
        clean.replace("sled", "Sled "),
        clean.replace("\"ann,bob\"", "[\n\"ann\",\n\"bob\",\n] # ours"),
        clean.replace("[\"a:1\", \"b:2\"]", "\"a:1, b:2\""),
        format!("```toml\n{clean}\u{feff}listen =\nsmtp-url = \"\"\n```"),
    ] {
        assert_eq!(file(&text).as_ref(), Ok(&expected), "{text}");
    }
}

#[test]
fn a_mistake_in_toml_has_its_line() {
    for (text, line, cause) in [
        ("hub = [\n\"a:1\",\n]\ncount = “many”", 4, "many"),
        ("anchor = True\ndir = \"~bob\"", 2, "full path"),
        ("name = a\nnmae = b", 2, "nmae"),
        ("\nsecret = hu#sh", 2, "quoted"),
    ] {
        let error = file(text).unwrap_err();
        assert!(error.line == line && error.why.contains(cause), "{text}: {error}");
    }
}

#[test]
fn json_may_have_comments_trailing_commas_and_curly_quotes() {
    let text = "// ours\n{“url”:\u{a0}\"http://a/,]\", \"list\": [1, 2,], // two\n}";
    let expected = serde_json::json!({"url": "http://a/,]", "list": [1, 2]});
    assert_eq!(from_json::<serde_json::Value>(text).unwrap(), expected);
}

#[test]
fn text_is_decoded_or_its_encoding_is_named() {
    let text = "# Jürgen\r\ncount = 7";
    let marked = format!("\u{feff}{text}");
    let utf_16 =
        |text: &str, unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
    assert_eq!(decode(text.as_bytes()).unwrap(), text);
    assert_eq!(decode(marked.as_bytes()).unwrap(), text);
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        for decoder in [decode, decode_lossy] {
            assert_eq!(decoder(&utf_16(&marked, unit)).unwrap(), text);
            assert!(
                decoder(&utf_16(text, unit)).unwrap_err().to_string().contains("without a byte order mark")
            );
        }
    }
    assert_eq!(decode_lossy(b"J\xfcrgen").unwrap(), "J\u{fffd}rgen");
    let refused = |bytes: &[u8]| decode(bytes).unwrap_err().to_string();
    assert_eq!(refused(b"\nname = 'J\xfcrgen'"), "line 2 is not UTF-8: save the file as UTF-8");
    assert!(refused(b"{\\rtf1").contains("plain text") && refused(b"\xff\xfe\0\0").contains("UTF-32"));
}
