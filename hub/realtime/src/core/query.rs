//! What the address of a request at `/socket.io/` says to Engine.IO.

/// What of the query means something. Of what is there twice the first counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Query<'a> {
    engine: &'a str,
    transport: &'a str,
    session: Option<&'a str>,
    /// The hub that has the session; none if that is not said.
    hub: Option<u64>,
    is_base64: bool,
}

/// A session's id as its client is told it, which says which hub has the session.
pub fn id_at(id: &str, hub: u64) -> String {
    format!("{id}.{hub}")
}

impl<'a> Query<'a> {
    /// Reads a query. What is missing is empty, and refused by Engine.IO.
    pub fn read(query: &'a str) -> Self {
        let first = |name| query.split('&').find_map(|part: &str| part.strip_prefix(name));
        // Engine.IO reads no further than to a second equals sign.
        let word = |name| first(name).and_then(|value| value.split('=').next()).unwrap_or_default();
        let session = first("sid=");
        let at_hub = session.and_then(|id| id.split_once('.'));
        Self {
            engine: word("EIO="),
            transport: word("transport="),
            session: at_hub.map(|(id, _)| id).or(session),
            hub: at_hub.and_then(|(_, hub)| hub.parse().ok()),
            is_base64: matches!(first("b64="), Some("1" | "true")),
        }
    }

    /// Whether a session begins with this request.
    pub fn begins(&self) -> bool {
        self.session.is_none()
    }

    /// Engine.IO's id of the session.
    pub(crate) fn session(&self) -> Option<&'a str> {
        self.session
    }

    /// The hub that has the session, as far as that is said.
    pub fn hub(&self) -> Option<u64> {
        self.hub
    }

    /// Whether the client polls.
    pub fn is_polling(&self) -> bool {
        self.transport == "polling"
    }

    /// Whether the client is of generation 1.x or 2.x.
    pub fn is_engine3(&self) -> bool {
        self.engine == "3"
    }

    /// An address that says just this, to the hub that has the session.
    pub fn address(&self, path: &str) -> String {
        let Self { engine, transport, .. } = self;
        let session = self.session.map(|id| format!("&sid={id}")).unwrap_or_default();
        let base64 = if self.is_base64 { "&b64=1" } else { "" };
        format!("{path}/?EIO={engine}&transport={transport}{session}{base64}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_engine_io_reads_is_kept() {
        for (query, address) in [
            ("EIO=3&transport=polling&t=OhXp&b64=1", "/?EIO=3&transport=polling&b64=1"),
            ("transport=websocket&sid=x-_&a=b&EIO=4&EIO=3", "/?EIO=4&transport=websocket&sid=x-_"),
            ("EIO=3=x&transport=polling=x&b64=x&user=Anna", "/?EIO=3&transport=polling"),
            ("", "/?EIO=&transport="),
        ] {
            let read = Query::read(query);
            assert_eq!(read.address(""), address, "{query}");
            assert_eq!(
                (read.begins(), read.is_engine3()),
                (!query.contains("sid="), address.contains("EIO=3"))
            );
            let again = read.address("");
            assert_eq!(Query::read(again.trim_start_matches("/?")), read);
        }
    }

    #[test]
    fn a_sessions_id_leads_to_its_hub() {
        for (id, hub) in [(id_at("x-_", 12), Some(12)), ("x-_".into(), None), ("x-_.y".into(), None)] {
            let query = format!("EIO=4&transport=polling&sid={id}");
            let read = Query::read(&query);
            assert_eq!((read.hub(), read.is_polling()), (hub, true), "{id}");
            assert_eq!(read.address(""), "/?EIO=4&transport=polling&sid=x-_", "{id}");
        }
        assert!(!Query::read("transport=websocket&sid=x.1").is_polling());
    }
}
