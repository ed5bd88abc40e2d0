//! Pictures and documents that people share: how their addresses are made, and the limits that hubs and peers share.

use std::collections::BTreeSet;

use crate::{documents, v1};

/// Most pictures that are kept below feature level 15. From there on the bound `images` says it.
pub const UPLOADS_MAX: usize = 20_000;
/// Most bytes of one picture, both sizes together.
pub const UPLOAD_BYTES_MAX: u64 = 2 << 20;
/// The encryption of a picture's file adds so many bytes.
pub const ENCRYPTION_BYTES: u64 = 56;
/// How many pictures one message can name; what it names beyond that does not count.
pub const NAMED_MAX: usize = 16;

/// Where AtomJump has its pictures.
pub const FOLDER: &str = "/images/im/";
/// What the names of those begin with that somebody has uploaded.
const PREFIX: &str = "upl";
/// The ending of all of them.
const ENDING: &str = ".jpg";
/// Documents are in the same folder, and have this ending.
const DOCUMENT_ENDING: &str = ".pdf";
/// What AtomJump's pages put before the ending to see more of a picture.
const LARGE: &str = "_HI";
/// What stands for a picture's address where that is nobody's business.
pub const UNNAMED_PATH: &str = "/images/im/new.jpg";
/// The same for an image that any peer may get.
pub const UNNAMED_PUBLIC_PATH: &str = "/images/im/public.jpg";
/// AtomJump draws the number of a picture up to this. Hubs draw theirs from 64 bits.
const IMPORTED_NUMBER_MAX: u64 = 100_000_000;
/// What the names of restored images begin with that were public in a forum.
const PUBLIC_IN: &str = "public-in-";

/// The path under which a restore uploads an image that was public in this forum. The hub knows whether the forum is confined now.
pub fn public_path_in(forum_id: u32) -> String {
    format!("{FOLDER}{PUBLIC_IN}{forum_id}{ENDING}")
}

/// The forum of a [`public_path_in`].
pub fn forum_of_public_path(path: &str) -> Option<u32> {
    path.strip_prefix(FOLDER)?.strip_prefix(PUBLIC_IN)?.strip_suffix(ENDING)?.parse().ok()
}

/// One picture or document. Whoever knows its name may see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UploadName {
    /// Whose picture it is.
    pub user: u32,
    /// Made by chance, so that nobody finds it who was not told.
    pub number: u64,
    /// Its two files are the [halves](crate::documents) of a PDF.
    pub is_document: bool,
}

/// One of the two files that each upload has. A document is served under the path of its first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variant {
    /// What is shown in a message.
    Small,
    /// What is shown to whoever wants to see more.
    Large,
}

const fn ending(is_document: bool) -> &'static str {
    if is_document { DOCUMENT_ENDING } else { ENDING }
}

impl UploadName {
    /// Returns the name of a picture.
    pub const fn picture(user: u32, number: u64) -> Self {
        Self { user, number, is_document: false }
    }

    /// The path it is served at.
    pub fn path(self, variant: Variant) -> String {
        let Self { user, number, is_document } = self;
        let size = if variant == Variant::Large { LARGE } else { "" };
        // AtomJump leaves the user out for a visitor who has not written yet.
        let user = if user == 0 { String::new() } else { user.to_string() };
        format!("{FOLDER}{PREFIX}{user}-{number}{size}{}", ending(is_document))
    }

    /// Returns the path at which all of it is served: that of a document, or that of a picture's large size.
    pub fn best_path(self) -> String {
        self.path(if self.is_document { Variant::Small } else { Variant::Large })
    }

    /// Returns whether an AtomJump server has made this name. Then its user is that server's, and may be somebody else here.
    pub const fn is_imported(self) -> bool {
        self.number <= IMPORTED_NUMBER_MAX
    }

    /// The picture that a decoded path names, and in which size.
    pub fn of_path(path: &str) -> Option<(Self, Variant)> {
        let is_document = path.ends_with(DOCUMENT_ENDING);
        let name = path.strip_prefix(FOLDER)?.strip_prefix(PREFIX)?.strip_suffix(ending(is_document))?;
        let (name, variant) = match name.strip_suffix(LARGE) {
            Some(name) => (name, Variant::Large),
            None => (name, Variant::Small),
        };
        let (user, number) = name.split_once('-')?;
        let user_id = if user.is_empty() { 0 } else { user.parse().ok()? };
        let name = Self { user: user_id, number: number.parse().ok()?, is_document };
        // Numbers can be written in other ways, too.
        let is_plain =
            (user.is_empty() || user == name.user.to_string()) && number == name.number.to_string();
        is_plain.then_some((name, variant))
    }

    /// The pictures whose addresses are in a text.
    pub fn all_in(text: &str) -> BTreeSet<Self> {
        Self::each_in(text).take(NAMED_MAX).map(|(name, _)| name).collect()
    }

    /// The same one after the other, however many they are, and in which size.
    pub fn each_in(text: &str) -> impl Iterator<Item = (Self, Variant)> {
        // Old logs are replayed through this. Each kind of name comes after those that earlier releases knew, so the same ones count.
        let with_user = Self::those_in(text, true, ENDING);
        with_user.chain(Self::those_in(text, false, ENDING)).chain(Self::those_in(
            text,
            true,
            DOCUMENT_ENDING,
        ))
    }

    fn those_in(text: &str, with_user: bool, ending: &'static str) -> impl Iterator<Item = (Self, Variant)> {
        text.match_indices(FOLDER).filter_map(move |(at, _)| {
            let (path, rest) = text[at..].split_at(FOLDER.len());
            if rest.strip_prefix(PREFIX)?.starts_with('-') == with_user {
                return None;
            }
            let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
            let (name, behind) = rest.split_at(rest.bytes().take_while(is_part).count());
            behind.starts_with(ending).then(|| Self::of_path(&[path, name, ending].concat()))?
        })
    }

    /// Reads it from a message.
    pub fn of_wire(wire: &v1::UploadName) -> Self {
        Self { user: wire.user_id, number: wire.number, is_document: wire.is_document }
    }

    /// The same as a message.
    pub fn to_wire(self) -> v1::UploadName {
        v1::UploadName { user_id: self.user, number: self.number, is_document: self.is_document }
    }
}

/// Returns how many bytes the two files of a document or a picture may have together.
pub const fn bytes_max(is_document: bool) -> u64 {
    if is_document { documents::STORED_BYTES_MAX } else { UPLOAD_BYTES_MAX }
}

/// Returns the path of a picture without what an old server had before it, such as `/loop-server`.
pub fn without_mount(path: &str) -> Option<&str> {
    Some(&path[path.rfind(FOLDER)?..]).filter(|own| UploadName::of_path(own).is_some())
}

/// What a file's path is called in logs, and towards those who only keep its bytes: whoever knows a picture's address may see it.
pub fn untold(path: &str) -> &str {
    if UploadName::of_path(path).is_some() { UNNAMED_PATH } else { path }
}

/// Whether a decoded path is one where AtomJump has pictures: there it shows one whatever is asked for.
pub fn is_picture(path: &str) -> bool {
    path.starts_with(FOLDER) && path.ends_with(ENDING)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: UploadName = UploadName::picture(414, 123);

    #[test]
    fn a_name_is_read_from_its_path_and_from_no_other() {
        assert_eq!(NAME.path(Variant::Large), "/images/im/upl414-123_HI.jpg");
        for variant in [Variant::Small, Variant::Large] {
            assert_eq!(UploadName::of_path(&NAME.path(variant)), Some((NAME, variant)));
        }
        for path in [
            "/images/im/upl414-0123.jpg",
            "/images/im/upl+414-123.jpg",
            "/images/im/upl414-123.png",
            "/images/im/upl414.jpg",
            "/images/im/default.jpg",
            "/images/upl414-123.jpg",
            "/api/images/im/upl414-123.jpg",
        ] {
            assert_eq!(UploadName::of_path(path), None, "{path}");
        }
        assert!(is_picture("/images/im/default.jpg") && !is_picture("/images/im/a.html"));
    }

    #[test]
    fn a_document_has_another_name_than_the_picture_with_its_number() {
        let document = UploadName { is_document: true, ..NAME };
        assert_eq!(document.path(Variant::Small), "/images/im/upl414-123.pdf");
        let text =
            format!("http://h{}?name=a.pdf {}", document.path(Variant::Small), NAME.path(Variant::Small));
        assert_eq!(
            Vec::from_iter(UploadName::each_in(&text)),
            [(NAME, Variant::Small), (document, Variant::Small)]
        );
    }

    #[test]
    fn the_names_of_an_atomjump_server_are_understood() {
        let anonymous = UploadName::picture(0, 55);
        assert_eq!(anonymous.path(Variant::Small), "/images/im/upl-55.jpg");
        let text = format!("http://old/images/im/upl-55_HI.jpg {}", NAME.path(Variant::Small));
        assert_eq!(
            Vec::from_iter(UploadName::each_in(&text)),
            [(NAME, Variant::Small), (anonymous, Variant::Large)]
        );
        assert_eq!(without_mount("/loop-server/images/im/upl-55.jpg"), Some("/images/im/upl-55.jpg"));
        assert_eq!(without_mount("/loop-server/images/im/default.jpg"), None);
    }

    #[test]
    fn a_pictures_address_is_told_to_nobody_who_only_keeps_its_bytes() {
        for variant in [Variant::Small, Variant::Large] {
            assert_eq!(untold(&NAME.path(variant)), UNNAMED_PATH);
        }
        assert!(UploadName::of_path(UNNAMED_PATH).is_none() && is_picture(UNNAMED_PATH));
        assert_eq!(untold("/chat/a.js"), "/chat/a.js");
    }

    #[test]
    fn a_text_names_the_pictures_whose_addresses_are_in_it() {
        let other = UploadName::picture(7, u64::MAX);
        let text = format!(
            "see http://h/api{} and https://x{} é /images/im/upl414-123.jpé /images/im/",
            NAME.path(Variant::Small),
            other.path(Variant::Large)
        );
        assert_eq!(UploadName::all_in(&text), BTreeSet::from([NAME, other]));
        assert!(UploadName::all_in("http://h/images/im/upl414-123x.jpg upl414-123.jpg").is_empty());
        let many: String = (0..99).map(|number| UploadName { number, ..NAME }.path(Variant::Small)).collect();
        assert_eq!(UploadName::all_in(&many).len(), NAMED_MAX);
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_read_without_panic(text in "(/images/im/|upl|[0-9]{1,3}|-|_HI|\\.jpg|\\.pdf|é| ){0,30}") {
            for name in UploadName::all_in(&text) {
                let user = if name.user == 0 { String::new() } else { format!("{PREFIX}{}", name.user) };
                let written = format!("{user}-{}", name.number);
                proptest::prop_assert!(text.contains(&written));
            }
        }
    }
}
