//! Socket.IO packets, of protocol revisions 4 (clients 1.x, 2.x) and 5 (3.x, 4.x), inside one Engine.IO message each.
//!
//! Only what is spoken here: one namespace for each reader, events without binary. Never knows what an event means.

use serde_json::value::RawValue;

/// The namespace of packets that name none.
pub const DEFAULT: &str = "/";

/// A packet from a client.
#[derive(Debug)]
pub enum Packet<'a> {
    /// Opens the reader's namespace.
    Connect,
    /// Opens another one.
    ConnectElsewhere(&'a str),
    /// Leaves the reader's namespace.
    Disconnect,
    /// An event on the reader's namespace, and its first argument.
    Event(String, Option<&'a RawValue>),
    /// Well-formed and of no concern here: acknowledgements, other namespaces, events with binary.
    Other,
}

/// What is no packet at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed;

impl<'a> Packet<'a> {
    /// Reads a packet on the default namespace.
    pub fn read(text: &'a str) -> Result<Self, Malformed> {
        Self::read_in(DEFAULT, text)
    }

    /// Reads a packet: type, attachments, namespace, acknowledgement number, payload.
    pub fn read_in(own: &str, text: &'a str) -> Result<Self, Malformed> {
        let kind = *text.as_bytes().first().ok_or(Malformed)?;
        let rest = text.get(1..).ok_or(Malformed)?;
        let (namespace, rest) = match rest.starts_with('/') {
            true => rest.split_once(',').unwrap_or((rest, "")),
            false => (DEFAULT, rest),
        };
        // A client 2.x may add parameters to the namespace.
        let namespace = namespace.split('?').next().unwrap_or(namespace);
        match (kind, namespace == own) {
            (b'0', true) => Ok(Self::Connect),
            (b'0', false) => Ok(Self::ConnectElsewhere(namespace)),
            (b'1', true) => Ok(Self::Disconnect),
            (b'2', true) => event(rest.trim_start_matches(|c: char| c.is_ascii_digit())),
            (b'1'..=b'6', _) => Ok(Self::Other),
            _ => Err(Malformed),
        }
    }
}

/// Whether a packet is for this namespace, which is not the default one.
pub fn is_for(namespace: &str, packet: &str) -> bool {
    let rest = packet.get(1..).and_then(|rest| rest.strip_prefix(namespace));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([',', '?']))
}

/// The namespace of an event that announces binary attachments; `None` for any other packet.
pub fn binary_event_namespace(packet: &str) -> Option<&str> {
    let (_attachments, rest) = packet.strip_prefix('5')?.split_once('-')?;
    Some(if rest.starts_with('/') { rest.split([',', '?']).next()? } else { DEFAULT })
}

fn event(payload: &str) -> Result<Packet<'_>, Malformed> {
    let parts: Vec<&RawValue> = serde_json::from_str(payload).map_err(|_| Malformed)?;
    let name = parts.first().ok_or(Malformed)?.get();
    // Names may be numbers in theory; nobody here listens to one.
    let Ok(name) = serde_json::from_str(name) else { return Ok(Packet::Other) };
    Ok(Packet::Event(name, parts.get(1).copied()))
}

/// An event for a client. `argument` is JSON.
pub fn event_for_client(name: &str, argument: &str) -> String {
    super::ascii::to_ascii(&format!("2[\"{name}\",{argument}]"))
}

/// The same in a namespace, for clients 3.x and 4.x only, who need no escapes.
pub fn event_in(namespace: &str, name: &str, argument: &str) -> String {
    format!("{}[\"{name}\",{argument}]", head('2', namespace))
}

/// What stands in front of a packet's payload: its type, and its namespace unless that is the default one.
pub fn head(kind: char, namespace: &str) -> String {
    match namespace == DEFAULT {
        true => kind.into(),
        false => format!("{kind}{namespace},"),
    }
}

/// Tells a client that there is no such namespace.
pub fn no_such_namespace(namespace: &str, engine3: bool) -> String {
    refusal(namespace, "Invalid namespace", engine3)
}

/// Tells a client why it may not enter a namespace, as its generation expects it. `why` is text without quotes.
pub fn refusal(namespace: &str, why: &str, engine3: bool) -> String {
    let head = head('4', namespace);
    match engine3 {
        true => format!("{head}\"{why}\""),
        false => format!("{head}{{\"message\":\"{why}\"}}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_event(text: &str) -> Option<(String, Option<String>)> {
        match Packet::read(text) {
            Ok(Packet::Event(name, argument)) => Some((name, argument.map(|raw| raw.get().to_owned()))),
            _ => None,
        }
    }

    #[test]
    fn packets_of_all_generations_are_read() {
        assert!(matches!(Packet::read("0"), Ok(Packet::Connect)));
        assert!(matches!(Packet::read("0{\"token\":1}"), Ok(Packet::Connect)));
        assert!(matches!(Packet::read("0/admin?a=b,"), Ok(Packet::ConnectElsewhere("/admin"))));
        assert!(matches!(Packet::read("0/admin"), Ok(Packet::ConnectElsewhere("/admin"))));
        assert!(matches!(Packet::read("1"), Ok(Packet::Disconnect)));
        assert!(matches!(Packet::read("1/admin,"), Ok(Packet::Other)));
        assert_eq!(
            read_event("2[\"identify\",\"Anna\"]"),
            Some(("identify".into(), Some("\"Anna\"".into())))
        );
        assert_eq!(read_event("217[\"im\"]"), Some(("im".into(), None)), "with an acknowledgement asked for");
        assert!(matches!(Packet::read("31[\"x\"]"), Ok(Packet::Other)));
        assert!(matches!(Packet::read("51-[\"x\",{\"_placeholder\":true,\"num\":0}]"), Ok(Packet::Other)));
        assert!(matches!(Packet::read("2/admin,[\"im\",{}]"), Ok(Packet::Other)));
        assert!(matches!(Packet::read("2[7,{}]"), Ok(Packet::Other)));
    }

    #[test]
    fn each_namespace_has_its_own_packets() {
        let read = |text| Packet::read_in("/storm", text);
        assert!(matches!(read("0/storm,"), Ok(Packet::Connect)));
        assert!(matches!(read("0"), Ok(Packet::ConnectElsewhere("/"))));
        assert!(matches!(read("2[\"poke\"]"), Ok(Packet::Other)));
        let event = event_in("/storm", "poke", "7");
        assert_eq!(event, "2/storm,[\"poke\",7]");
        assert!(matches!(read(&event), Ok(Packet::Event(name, Some(_))) if name == "poke"));
        assert_eq!(head('0', DEFAULT), "0");
        for packet in ["0/storm,", "0/storm", "0/storm?a=b,", &event, "1/storm,"] {
            assert!(is_for("/storm", packet), "{packet}");
        }
        for packet in ["", "é", "0", "0/storms,", "2[\"/storm,\"]", "0/,"] {
            assert!(!is_for("/storm", packet), "{packet}");
        }
        assert_eq!(refusal("/storm", "no", true), "4/storm,\"no\"");
        assert_eq!(refusal("/storm", "no", false), "4/storm,{\"message\":\"no\"}");
    }

    #[test]
    fn what_is_no_packet_is_refused() {
        for text in ["", "9", "x", "é", "2", "2[]", "2{}", "2[\"im\"", "2[\"im\",]", "2-5[\"im\"]"] {
            assert!(matches!(Packet::read(text), Err(Malformed)), "{text:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_read_or_refused(text: String) {
            let _ = Packet::read(&text);
        }
    }
}
