//! PHP's `$_REQUEST` from a query string and a form body: the one reader of client parameters.
//!
//! Debian's `request_order = GP`: a form value replaces a query value, the last of several wins, `+` is a space,
//! names have `.` and space turned into `_`. Values are bytes; text rules are the endpoint's.
//! Never fails: what PHP would ignore is ignored, what would be too much is an error of [`Limits`].

use std::ops::Range;

/// Bounds of one request's parameters.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Most parameters of query and form together (PHP's max_input_vars).
    pub params_max: usize,
    /// Longest decoded value, bytes.
    pub value_bytes_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        // AtomJump's forms send 30 parameters; the longest honest value is a nested, multiply encoded URL.
        Self { params_max: 200, value_bytes_max: 64 * 1024 }
    }
}

/// Why a request's parameters were refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooMuch {
    /// More parameters than the limit.
    #[error("more than {0} parameters")]
    Params(usize),
    /// A value longer than the limit.
    #[error("a parameter longer than {0} bytes")]
    Value(usize),
}

/// One request's top-level parameters.
///
/// Requests have a dozen of them, and each is read once or twice: one buffer and a list are quicker than a map.
#[derive(Clone, Debug, Default)]
pub struct Params {
    /// Names and values, decoded, one after the other.
    decoded: Vec<u8>,
    /// In the order in which they came: of several with one name the last one counts.
    entries: Vec<Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    name: Range<usize>,
    value: Range<usize>,
    /// It was given as `name[]`.
    is_array: bool,
}

/// How many there is room for at first.
const USUAL: usize = 24;

impl Params {
    /// Reads `query` (without `?`), then `form`, which wins. Either may be empty.
    pub fn parse(query: &[u8], form: &[u8], limits: Limits) -> Result<Self, TooMuch> {
        let decoded = Vec::with_capacity(query.len() + form.len());
        let mut params = Self { decoded, entries: Vec::with_capacity(USUAL) };
        let pairs = query.split(|b| *b == b'&').chain(form.split(|b| *b == b'&'));
        for (count, pair) in pairs.filter(|pair| !pair.is_empty()).enumerate() {
            if count >= limits.params_max {
                return Err(TooMuch::Params(limits.params_max));
            }
            let (name, value) = halves(pair);
            params.push(name, value, limits.value_bytes_max)?;
        }
        Ok(params)
    }

    fn push(&mut self, name: &[u8], value: &[u8], value_bytes_max: usize) -> Result<(), TooMuch> {
        let value = self.decode(value);
        if value.len() > value_bytes_max {
            return Err(TooMuch::Value(value_bytes_max));
        }
        // Nearly every name is read as it was sent.
        let is_plain = name.iter().all(|byte| !matches!(byte, b'+' | b'%' | b' ' | b'.' | b'['));
        if is_plain && !name.is_empty() {
            let start = self.decoded.len();
            self.decoded.extend_from_slice(name);
            self.entries.push(Entry { name: start..self.decoded.len(), value, is_array: false });
            return Ok(());
        }
        let all = self.decode(name);
        let (name, is_array) = read_name(&mut self.decoded[all.clone()]);
        if !name.is_empty() {
            let name = all.start + name.start..all.start + name.end;
            self.entries.push(Entry { name, value, is_array });
        }
        Ok(())
    }

    /// Gives a parameter a value, whatever was sent for it.
    pub fn set(&mut self, name: &str, value: &[u8]) {
        let [name, value] = [name.as_bytes(), value].map(|bytes| {
            let start = self.decoded.len();
            self.decoded.extend_from_slice(bytes);
            start..self.decoded.len()
        });
        self.entries.push(Entry { name, value, is_array: false });
    }

    /// Forgets the parameters that `goes` picks by name and value, as if they had not been sent. Nothing is left of their values.
    pub fn forget(&mut self, goes: impl Fn(&[u8], &[u8]) -> bool) {
        let decoded = &mut self.decoded;
        self.entries.retain(|Entry { name, value, .. }| {
            let goes = goes(&decoded[name.clone()], &decoded[value.clone()]);
            if goes {
                decoded[value.clone()].fill(0);
            }
            !goes
        });
    }

    fn decode(&mut self, encoded: &[u8]) -> Range<usize> {
        let start = self.decoded.len();
        decode_into(&mut self.decoded, encoded);
        start..self.decoded.len()
    }

    fn entry(&self, name: &str) -> Option<&Entry> {
        self.entries.iter().rev().find(|entry| self.decoded[entry.name.clone()] == *name.as_bytes())
    }

    /// The value of `name`; `None` if absent or given as an array.
    pub fn get(&self, name: &str) -> Option<&[u8]> {
        self.entry(name).filter(|entry| !entry.is_array).map(|entry| &self.decoded[entry.value.clone()])
    }

    /// The value of `name` if present and not empty.
    pub fn non_empty(&self, name: &str) -> Option<&[u8]> {
        self.get(name).filter(|value| !value.is_empty())
    }

    /// The value as text; PHP passes bytes on, we turn what is not UTF-8 into `?`, as its database would.
    pub fn text(&self, name: &str) -> Option<String> {
        self.get(name).map(text)
    }

    /// Whether `name` was given at all, PHP's `isset`.
    pub fn has(&self, name: &str) -> bool {
        self.entry(name).is_some()
    }

    /// Whether `name` was given as `name[]`.
    pub fn is_array(&self, name: &str) -> bool {
        self.entry(name).is_some_and(|entry| entry.is_array)
    }
}

/// `encoded`, a query or a form, without the pairs that `goes` picks by their name as PHP reads it and their value as it was sent.
/// What stays is as it was sent, in its order.
pub fn without(encoded: &[u8], goes: impl Fn(&[u8], &[u8]) -> bool) -> Vec<u8> {
    let (mut left, mut name) = (Vec::with_capacity(encoded.len()), Vec::new());
    let mut is_first = true;
    for pair in encoded.split(|b| *b == b'&') {
        let (sent, value) = halves(pair);
        name.clear();
        decode_into(&mut name, sent);
        let (read, _) = read_name(&mut name);
        if goes(&name[read], value) {
            continue;
        }
        if !std::mem::take(&mut is_first) {
            left.push(b'&');
        }
        left.extend_from_slice(pair);
    }
    left
}

/// A pair's name and value, both as sent.
fn halves(pair: &[u8]) -> (&[u8], &[u8]) {
    match pair.iter().position(|b| *b == b'=') {
        Some(at) => (&pair[..at], &pair[at + 1..]),
        None => (pair, &[]),
    }
}

/// Turns a decoded name into what PHP makes of it. Where in the text it is then, and whether it is an array's.
fn read_name(text: &mut [u8]) -> (Range<usize>, bool) {
    let start = text.iter().take_while(|b| **b == b' ').count();
    let name = &mut text[start..];
    let array_at = name.iter().position(|b| *b == b'[').filter(|at| *at > 0 && name[*at..].contains(&b']'));
    let end = start + array_at.unwrap_or(name.len());
    for byte in name {
        if matches!(*byte, b'.' | b' ' | b'[') {
            *byte = b'_';
        }
    }
    (start..end, array_at.is_some())
}

/// Bytes as text, with one `?` for each byte that is not UTF-8.
pub fn text(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        out.push_str(chunk.valid());
        out.extend(chunk.invalid().iter().map(|_| '?'));
    }
    out
}

/// PHP's urldecode: `+` is a space, `%XX` a byte, anything else itself.
pub fn decode(encoded: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(encoded.len());
    decode_into(&mut out, encoded);
    out
}

fn decode_into(out: &mut Vec<u8>, mut encoded: &[u8]) {
    while let Some(at) = encoded.iter().position(|b| matches!(b, b'+' | b'%')) {
        out.extend_from_slice(&encoded[..at]);
        let (byte, length) = match encoded[at] {
            b'+' => (b' ', 1),
            _ => encoded.get(at + 1..at + 3).and_then(hex_pair).map_or((b'%', 1), |byte| (byte, 3)),
        };
        out.push(byte);
        encoded = &encoded[at + length..];
    }
    out.extend_from_slice(encoded);
}

fn hex_pair(digits: &[u8]) -> Option<u8> {
    let high = (digits[0] as char).to_digit(16)?;
    let low = (digits[1] as char).to_digit(16)?;
    u8::try_from(high * 16 + low).ok()
}

/// The reverse of [`decode`], with every byte escaped that is no letter or digit.
pub fn encode(bytes: &[u8]) -> String {
    let mut encoded = String::with_capacity(bytes.len());
    for byte in bytes {
        match byte {
            _ if byte.is_ascii_alphanumeric() => encoded.push(char::from(*byte)),
            _ => {
                let digit = |nibble: u8| char::from(b"0123456789ABCDEF"[usize::from(nibble)]);
                encoded.extend(['%', digit(byte >> 4), digit(byte & 15)]);
            }
        }
    }
    encoded
}

/// A form with these fields.
pub fn form<'a>(fields: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> String {
    fields.into_iter().map(|(name, value)| format!("{name}={}", encode(value))).collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(query: &str, form: &str) -> Params {
        Params::parse(query.as_bytes(), form.as_bytes(), Limits::default()).unwrap()
    }

    #[test]
    fn the_last_wins_and_the_form_beats_the_query() {
        let params = parse("a=1&a=2&b=3", "b=4");
        assert_eq!(params.get("a"), Some(&b"2"[..]));
        assert_eq!(params.get("b"), Some(&b"4"[..]));
    }

    #[test]
    fn a_nested_forum_name_is_data() {
        let params = parse("passcode=one&remoteurl=x%2526passcode%253Dtwo%26passcode%3Dthree", "");
        assert_eq!(params.get("passcode"), Some(&b"one"[..]));
        assert_eq!(params.get("remoteurl"), Some(&b"x%26passcode%3Dtwo&passcode=three"[..]));
    }

    #[test]
    fn arrays_and_odd_names_as_php_reads_them() {
        let params = parse("callback[]=x&your.name=y&=z&flag", "");
        assert!(params.is_array("callback"));
        assert_eq!(params.get("callback"), None);
        assert_eq!(params.get("your_name"), Some(&b"y"[..]));
        assert_eq!(params.get("flag"), Some(&b""[..]));
    }

    #[test]
    fn what_is_left_out_is_known_by_phps_name_and_the_rest_is_as_it_was_sent() {
        let left = |sent: &str| {
            let left = without(sent.as_bytes(), |name, value| name == b"ses" || value == b"%41");
            String::from_utf8(left).unwrap()
        };
        assert_eq!(left("a=%62+c&ses=1&&b&%73es=2&x=%41&+ses[]=3&z=x%26ses%3D4"), "a=%62+c&&b&z=x%26ses%3D4");
        assert_eq!(
            (left("ses=1").as_str(), left("").as_str(), left("sess=1&=").as_str()),
            ("", "", "sess=1&=")
        );
    }

    #[test]
    fn what_is_forgotten_is_nowhere_and_the_rest_can_be_read() {
        let mut params = parse("a=1&s%65s=secret&x=secret&ses[]=secret", "ses=secret&b=2");
        params.forget(|name, value| name == b"ses" || (name == b"x" && value == b"secret"));
        assert!(!params.has("ses") && !params.is_array("ses") && !params.has("x"));
        assert_eq!((params.get("a"), params.get("b")), (Some(&b"1"[..]), Some(&b"2"[..])));
        assert!(!params.decoded.windows(6).any(|part| part == b"secret"));
    }

    #[test]
    fn broken_escapes_stay_and_invalid_utf8_becomes_question_marks() {
        assert_eq!(decode(b"%zz%4"), b"%zz%4");
        assert_eq!(text(&decode(b"a%ff%fe%C3%A9")), "a??é");
    }

    #[test]
    fn too_much_is_refused() {
        let limits = Limits { params_max: 2, value_bytes_max: 3 };
        assert_eq!(Params::parse(b"a&b&c", b"", limits).unwrap_err(), TooMuch::Params(2));
        assert_eq!(Params::parse(b"a=1234", b"", limits).unwrap_err(), TooMuch::Value(3));
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_parse_without_panic(query: Vec<u8>, form: Vec<u8>) {
            let _ = Params::parse(&query, &form, Limits::default());
        }

        #[test]
        fn what_is_left_out_cannot_be_read_any_more(query in "[ses=&%735\\[\\]+. ]{0,24}") {
            let left = without(query.as_bytes(), |name, _| name == b"ses");
            proptest::prop_assert!(!Params::parse(&left, b"", Limits::default()).unwrap().has("ses"));
        }

        #[test]
        fn what_is_encoded_decodes_to_itself(value: Vec<u8>) {
            let encoded: String = value.iter().map(|b| format!("%{b:02X}")).collect();
            proptest::prop_assert_eq!(decode(encoded.as_bytes()), value);
        }
    }
}
