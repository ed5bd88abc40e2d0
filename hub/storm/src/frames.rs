//! WebSocket messages of one frame each, in a buffer. Programs divide no message as short as those of a storm, so parts are refused.

use std::io::Cursor;

use tungstenite::protocol::frame::{
    FrameHeader,
    coding::{Control, Data, OpCode},
};

/// Longest ping, pong or farewell, by the protocol.
const CONTROL_BYTES_MAX: u64 = 125;

/// What came.
#[derive(Debug, PartialEq, Eq)]
pub enum Message<'a> {
    /// Text, which is all that Socket.IO needs here.
    Text(&'a str),
    /// Wants the same back.
    Ping(&'a [u8]),
    /// An answer to a ping.
    Pong,
    /// The last one.
    Close,
}

/// What is no such message, or one too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refused;

/// Reads the first message and how many bytes it takes; `None`: more is to come. Those of clients are masked, no others are.
pub fn first(
    bytes: &mut [u8],
    from_client: bool,
    longest: usize,
) -> Result<Option<(Message<'_>, usize)>, Refused> {
    let mut cursor = Cursor::new(&*bytes);
    let Some((header, length)) = FrameHeader::parse(&mut cursor).map_err(|_| Refused)? else {
        return Ok(None);
    };
    let start = usize::try_from(cursor.position()).map_err(|_| Refused)?;
    let is_extended = header.rsv1 || header.rsv2 || header.rsv3;
    let is_control = matches!(header.opcode, OpCode::Control(_));
    if !header.is_final || is_extended || header.mask.is_some() != from_client {
        return Err(Refused);
    }
    let length = usize::try_from(length).ok().filter(|length| *length <= longest).ok_or(Refused)?;
    if is_control && length as u64 > CONTROL_BYTES_MAX {
        return Err(Refused);
    }
    let Some(payload) = bytes.get_mut(start..start + length) else { return Ok(None) };
    if let Some(mask) = header.mask.filter(|mask| *mask != [0; 4]) {
        payload.iter_mut().zip(mask.iter().cycle()).for_each(|(byte, mask)| *byte ^= mask);
    }
    let message = match header.opcode {
        OpCode::Data(Data::Text) => Message::Text(std::str::from_utf8(payload).map_err(|_| Refused)?),
        OpCode::Control(Control::Ping) => Message::Ping(payload),
        OpCode::Control(Control::Pong) => Message::Pong,
        OpCode::Control(Control::Close) => Message::Close,
        _ => return Err(Refused),
    };
    Ok(Some((message, start + length)))
}

/// What is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A packet.
    Text,
    /// An answer to a ping.
    Pong,
    /// The last one.
    Close,
}

/// Puts a message behind others. A client's mask is there to keep proxies from being fooled; on the way to this very machine there
/// is none, and a mask of zeros changes nothing.
pub fn put(kind: Kind, payload: &[u8], from_client: bool, to: &mut Vec<u8>) {
    let opcode = match kind {
        Kind::Text => OpCode::Data(Data::Text),
        Kind::Pong => OpCode::Control(Control::Pong),
        Kind::Close => OpCode::Control(Control::Close),
    };
    let header = FrameHeader { opcode, mask: from_client.then_some([0; 4]), ..FrameHeader::default() };
    header.format(payload.len() as u64, to).expect("writing to memory does not fail");
    to.extend_from_slice(payload);
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: usize = 100_000;

    #[test]
    fn what_is_sent_is_read_and_parts_of_it_wait() {
        for from_client in [false, true] {
            for length in [0, 125, 126, 65_535, 65_536] {
                let text = "x".repeat(length);
                let mut bytes = Vec::new();
                put(Kind::Text, text.as_bytes(), from_client, &mut bytes);
                put(Kind::Close, b"", from_client, &mut bytes);
                let all = bytes.len();
                let (message, read) = first(&mut bytes, from_client, LONGEST).unwrap().unwrap();
                assert_eq!(message, Message::Text(&text));
                assert_eq!(first(&mut bytes[..read - 1], from_client, LONGEST), Ok(None), "{length}");
                assert_eq!(
                    first(&mut bytes[read..], from_client, LONGEST),
                    Ok(Some((Message::Close, all - read)))
                );
                assert_eq!(first(&mut bytes, !from_client, LONGEST), Err(Refused));
            }
        }
    }

    #[test]
    fn masks_are_taken_off() {
        let mut bytes = [0x81, 0x85, 1, 2, 3, 4, b'h' ^ 1, b'e' ^ 2, b'l' ^ 3, b'l' ^ 4, b'o' ^ 1];
        assert_eq!(first(&mut bytes, true, LONGEST), Ok(Some((Message::Text("hello"), 11))));
    }

    #[test]
    fn what_is_too_long_divided_or_unknown_is_refused_before_it_has_come() {
        let too_long = [0x81, 0xff, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0];
        let (part, compressed, binary) =
            ([0x01, 0x81, 0, 0, 0, 0], [0xc1, 0x81, 0, 0, 0, 0], [0x82, 0x80, 0, 0, 0, 0]);
        let (unknown, long_ping) = ([0x83, 0x80, 0, 0, 0, 0], [0x89, 0xfe, 0, 126, 0, 0, 0, 0]);
        for bytes in [&too_long[..], &part, &compressed, &binary, &unknown, &long_ping] {
            assert_eq!(first(&mut bytes.to_vec(), true, LONGEST), Err(Refused), "{bytes:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_are_read_or_refused(mut bytes: Vec<u8>, from_client: bool) {
            let length = bytes.len();
            if let Ok(Some((_, read))) = first(&mut bytes, from_client, 64) {
                proptest::prop_assert!(read >= 2 && read <= length);
            }
        }
    }
}
