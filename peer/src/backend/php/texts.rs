//! Asks what the plugins make of a message's text. AtomJump's tables cannot say that: they cut a text, and mix in AtomJump's own markup.

use loop_atomjump::plugin_markup;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

use super::request;
use crate::php_place::PhpPlace;

/// The script that `php install` puts into AtomJump's folder, and its source.
pub const SCRIPT: &str = "loop-peer-text.php";
pub const SOURCE: &str = include_str!("loop-peer-text.php");

/// Plugins expect a name before the text. They do not get the real one, because they must not change it.
const NAME: &str = "Anon";
const SEPARATOR: &str = ": ";

/// A finished message, as its author has typed it.
#[derive(Clone, Debug)]
pub struct Typed {
    pub text: String,
    /// This is the hubs' address, which replaces that of the PHP in links.
    pub base_url: String,
}

#[derive(Deserialize)]
struct Answer {
    markup: String,
    /// This is the address of the PHP, as plugins know it.
    root: String,
}

/// Returns the new text, if the plugins have changed it. An AtomJump without the script changes nothing.
pub async fn changed(php: &PhpPlace, session: &str, typed: &Typed) -> Option<String> {
    let given = format!("{NAME}{SEPARATOR}{}", plugin_markup::masked(&typed.text)?);
    let form = format!("ses={session}&text={}", utf8_percent_encode(&given, NON_ALPHANUMERIC));
    let answer = request::post(php, SCRIPT, form).await.ok()?;
    let Answer { markup, root } = serde_json::from_slice(&answer.body).ok()?;
    if markup == given {
        return None;
    }

    let has_name = |(name, _): &(&str, &str)| name.to_lowercase().contains(&NAME.to_lowercase());
    let body = markup.split_once(SEPARATOR).filter(has_name).map_or(markup.as_str(), |(_, body)| body);
    let on_hubs = |address: String| match address.strip_prefix(root.trim_end_matches('/')) {
        Some(path) if path.starts_with('/') => format!("{}{path}", typed.base_url.trim_end_matches('/')),
        _ => address,
    };
    Some(plugin_markup::to_text(body, on_hubs).trim().to_owned()).filter(|text| *text != typed.text)
}
