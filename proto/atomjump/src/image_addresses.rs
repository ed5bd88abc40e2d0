//! Rewrites the addresses of uploaded images in a message's markup, for a move to or from an AtomJump server.
//!
//! AtomJump's chat page is beside its folder `images`, on any host and under any path. So `hubctl move-out` makes these addresses
//! relative. Hubs accept only absolute ones, so `hubctl move-in` takes them from the message's text again.

use loop_proto::{
    uploads::{UploadName, Variant, without_mount},
    v1,
};

use crate::plugin_markup::pictures_in;

const QUOTES: [char; 2] = ['"', '\''];

/// An attribute whose value is an address.
#[derive(Clone, Copy)]
enum Attribute {
    Src,
    Href,
}

/// Makes the addresses of the `stored` images relative, and links them to their large size. `stored` is sorted.
///
/// Any other image may be another server's, and keeps its address.
pub fn to_relative(markup: &str, stored: &[UploadName]) -> String {
    replace_addresses(markup, |attribute, address| {
        let (name, size) = stored_image_at(address, stored)?;
        let path = match attribute {
            Attribute::Src => name.path(size),
            Attribute::Href => name.best_path(),
        };
        Some(path.trim_start_matches('/').to_owned())
    })
}

/// Appends to a message's text the address of each `stored` image that only its markup has, so that [`to_absolute`] can find it.
pub fn add_to_text(row: &mut v1::MessageStored, stored: &[UploadName]) {
    for address in pictures_in(&row.html) {
        if let Some((name, _)) = stored_image_at(&address, stored)
            && base_url_in(&row.text, name).is_none()
        {
            let separator = if row.text.ends_with(' ') { "" } else { " " };
            row.text.extend([separator, &address]);
        }
    }
}

/// Returns a message's markup, in which each image has the address that it has in the message's text.
pub fn to_absolute(row: &v1::MessageStored) -> String {
    replace_addresses(&row.html, |_, address| {
        let (name, _) = UploadName::of_path(&format!("/{address}"))?;
        let base_url = base_url_in(&row.text, name)?;
        Some(format!("{base_url}{address}"))
    })
}

/// Replaces each address in the markup for which `replacement` returns another one.
fn replace_addresses(markup: &str, replacement: impl Fn(Attribute, &str) -> Option<String>) -> String {
    let mut out = String::with_capacity(markup.len());
    for piece in markup.split_inclusive(QUOTES) {
        let value = piece.trim_end_matches(QUOTES);
        let replaced = attribute_opened_by(&out).and_then(|attribute| replacement(attribute, value));
        out.extend([replaced.as_deref().unwrap_or(value), &piece[value.len()..]]);
    }
    out
}

/// Returns the attribute whose opening quote ends this markup.
fn attribute_opened_by(markup: &str) -> Option<Attribute> {
    let before_quote = markup.strip_suffix(QUOTES)?;
    if before_quote.ends_with(" src=") {
        Some(Attribute::Src)
    } else if before_quote.ends_with(" href=") {
        Some(Attribute::Href)
    } else {
        None
    }
}

fn stored_image_at(address: &str, stored: &[UploadName]) -> Option<(UploadName, Variant)> {
    let path = without_mount(address.split(['?', '#']).next()?)?;
    UploadName::of_path(path).filter(|(name, _)| stored.binary_search(name).is_ok())
}

/// Returns what precedes `images/im` in the address of this image in a text.
fn base_url_in(text: &str, image: UploadName) -> Option<&str> {
    let mut words = text.split(|c: char| c.is_whitespace() || "\"'<>?#".contains(c));
    words.find_map(|word| {
        let url = &word[word.find("http")?..];
        let url = url.trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
        let path = without_mount(url)?;
        let (name, _) = UploadName::of_path(path)?;
        url.strip_suffix(&path[1..]).filter(|_| name == image)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::sanitized;

    #[test]
    fn a_message_with_an_image_keeps_its_markup_after_a_move_out() {
        let markup = |first: &str, second: &str| {
            format!(
                "<a target=\"_blank\" href=\"{first}images/im/upl7-1_HI.jpg\"><img src='{first}images/im/upl7-1.jpg'></a>\
                 <a href='{second}images/im/upl7-2.pdf'>PDF</a> <em title='Reaction of 7'>👍 1</em>"
            )
        };
        let text = "Ann: (https://hub/images/im/upl7-1.jpg), http://old/chat/images/im/upl7-2.pdf?v=1";
        let moved = v1::MessageStored { text: text.into(), html: markup("", ""), ..Default::default() };

        let back = v1::MessageStored { html: to_absolute(&moved), ..moved };
        assert_eq!(back.html, markup("https://hub/", "http://old/chat/"));
        assert_eq!(to_absolute(&back), back.html);
        assert_eq!(sanitized(back.clone()), Ok(back));
    }
}
