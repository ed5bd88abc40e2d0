//! Parts of files: players ask for them to begin anywhere, and whoever goes on with a download that was broken off.

use std::{num::NonZeroUsize, ops::Range};

use http::{
    HeaderMap, HeaderValue, StatusCode,
    header::{IF_RANGE, RANGE},
};
use http_range_header::{RangeUnsatisfiableError, parse_range_header_with_max_ranges};

/// What a request asks for of a file that it does not have yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// All of it (200), a part (206), or what is not there (416).
    pub status: StatusCode,
    /// Which bytes.
    pub bytes: Range<u64>,
    /// How many the file has.
    pub size: u64,
}

impl Wanted {
    /// Of a file with this validator and so many bytes.
    pub fn of(request: &HeaderMap, etag: &HeaderValue, size: u64) -> Self {
        // A part of another version would not fit what is there already.
        let is_same = request.get(IF_RANGE).is_none_or(|version| version == etag);
        let range = request.get(RANGE).filter(|_| is_same).and_then(|range| part(range.to_str().ok()?, size));
        match range {
            Some(bytes) if bytes.is_empty() => {
                Self { status: StatusCode::RANGE_NOT_SATISFIABLE, bytes: 0..0, size }
            }
            Some(bytes) => Self { status: StatusCode::PARTIAL_CONTENT, bytes, size },
            None => Self { status: StatusCode::OK, bytes: 0..size, size },
        }
    }

    /// How many bytes that is.
    pub fn length(&self) -> u64 {
        self.bytes.end - self.bytes.start
    }

    /// What `Content-Range` says; `None`: nothing, for all of the file.
    pub fn range(&self) -> Option<HeaderValue> {
        let Self { status, bytes, size } = self;
        let range = match *status {
            StatusCode::OK => return None,
            StatusCode::PARTIAL_CONTENT => format!("bytes {}-{}/{size}", bytes.start, bytes.end - 1),
            _ => format!("bytes */{size}"),
        };
        HeaderValue::from_str(&range).ok()
    }
}

/// One part. Whoever asks for several at once, or in another way, gets the whole file.
fn part(range: &str, size: u64) -> Option<Range<u64>> {
    let asked = parse_range_header_with_max_ranges(range, NonZeroUsize::MIN);
    match asked.and_then(|asked| asked.validate(size)) {
        Ok(parts) => parts.first().map(|part| *part.start()..*part.end() + 1),
        Err(RangeUnsatisfiableError::Unsatisfiable) => Some(0..0),
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted(range: &'static str, version: Option<&'static str>) -> (u16, Range<u64>) {
        let mut request = HeaderMap::new();
        request.insert(RANGE, HeaderValue::from_static(range));
        if let Some(version) = version {
            request.insert(IF_RANGE, HeaderValue::from_static(version));
        }
        let wanted = Wanted::of(&request, &HeaderValue::from_static("\"a\""), 100);
        (wanted.status.as_u16(), wanted.bytes)
    }

    #[test]
    fn one_part_is_given_and_anything_else_is_the_whole_file() {
        for (range, bytes) in
            [("bytes=0-", 0..100), ("bytes=5-9", 5..10), ("bytes=90-200", 90..100), ("bytes=-7", 93..100)]
        {
            assert_eq!(wanted(range, None), (206, bytes), "{range}");
        }
        for range in ["bytes=100-", "bytes=200-300", "bytes=-0"] {
            assert_eq!(wanted(range, None), (416, 0..0), "{range}");
        }
        for range in ["bytes=0-1,5-6", "bytes=9-5", "bytes=-", "bytes=a-", "lines=0-1", "bytes"] {
            assert_eq!(wanted(range, None), (200, 0..100), "{range}");
        }
    }

    #[test]
    fn a_part_of_another_version_is_not_given() {
        assert_eq!(wanted("bytes=5-", Some("\"a\"")).0, 206);
        assert_eq!(wanted("bytes=5-", Some("\"b\"")).0, 200);
    }

    #[test]
    fn it_is_said_which_part_it_is() {
        let said = |status, bytes| Wanted { status, bytes, size: 100 }.range();
        assert_eq!(said(StatusCode::OK, 0..100), None);
        assert_eq!(said(StatusCode::PARTIAL_CONTENT, 5..10).unwrap(), "bytes 5-9/100");
        assert_eq!(said(StatusCode::RANGE_NOT_SATISFIABLE, 0..0).unwrap(), "bytes */100");
    }
}
