//! Hands a read that has been charged and routed to the part of the chat that serves its query.

use std::time::Duration;

use futures::{StreamExt, future::ready, stream::BoxStream};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_edge::gateway::{Asker, CallError, MessageError, Query, Read, Reply, Script, ScriptOutput};
use loop_hub_projection::Wants;
use tokio::time::Instant;

use super::gateway::HubGateway;

/// What is noted of a read before it is routed.
pub(super) struct Admission {
    pub deadline: Instant,
    /// The time for each further part of a download.
    within: Duration,
    /// How often the secrets had been rotated.
    rotations: u32,
    /// A count of unread messages is charged to its client, and not to the session for which it counts. Otherwise whoever knows a
    /// session's key could use up its reads.
    payer: Option<Box<Asker>>,
}

impl HubGateway {
    pub(super) fn admit(&self, read: &Read, within: Duration) -> Admission {
        let payer = matches!(read.query, Query::Unread { .. }).then(|| Box::new(read.asker.clone()));
        Admission { deadline: Instant::now() + within, within, rotations: rotations(&self.log), payer }
    }

    pub(super) async fn serve_read(
        &self,
        Read { asker, query }: Read,
        admission: Admission,
    ) -> Result<Reply, MessageError> {
        let calls = &self.calls;
        let deadline = admission.deadline;
        Ok(match query {
            Query::Page(span, limit) => Reply::Page(calls.list(asker, (span, limit), deadline).await?),
            Query::PageAsJson(span, limit) => {
                Reply::Bytes(calls.list_json(asker, (span, limit), deadline).await?)
            }
            Query::Latest(before, limit) => {
                Reply::Latest(calls.messages(asker, before, limit, deadline).await?)
            }
            Query::Message(id) => Reply::Message(Box::new(calls.get(asker, id, deadline).await?)),
            Query::Search(wanted) => Reply::Search(calls.search_pages(asker, wanted, deadline).await?),
            Query::Counts(forums) => {
                self.limits.charge_counts(&asker, calls.uncached_among(&forums))?;
                Reply::Counts(calls.count(asker.client, forums, deadline).await?)
            }
            Query::Unread { marker, .. } => {
                let may_ask =
                    || admission.payer.as_ref().is_some_and(|payer| self.limits.read_of_peers(payer).is_ok());
                Reply::Unread(calls.unread(asker, marker, may_ask, deadline).await?)
            }
            Query::Events { cursor, seat } => {
                let events = calls.clone().events(asker, cursor, seat, deadline).await?;
                Reply::Events(self.until_rotation(events, &admission))
            }
            Query::Follow(after) => {
                let followed = calls.clone().follow(asker, after, deadline).await?;
                Reply::Followed(self.until_rotation(followed, &admission))
            }
            // These are boxed, so that the future of a list stays small.
            Query::Identity => {
                Reply::Identity(Box::pin(self.accounts.who_is(&asker.client.session_id, deadline)).await?)
            }
            Query::HasSession => {
                Reply::Truth(Box::pin(self.has_session(&asker.client.session_id, deadline)).await)
            }
            Query::IsUser { user, is_fresh } => {
                Reply::Truth(Box::pin(self.is_user(&asker, user, is_fresh, deadline)).await?)
            }
            Query::Script(script, output) => self.serve_script(asker, script, output, &admission).await?,
        })
    }

    async fn serve_script(
        &self,
        asker: Asker,
        script: Script,
        output: ScriptOutput,
        admission: &Admission,
    ) -> Result<Reply, CallError> {
        let calls = &self.calls;
        let deadline = admission.deadline;
        let forum = asker.forum_key();
        Ok(match output {
            ScriptOutput::Rendered => Reply::Answer(
                self.shown(Wants::Messages, forum, calls.render(asker, script, deadline)).await?,
            ),
            ScriptOutput::Search => Reply::Answer(
                self.shown(Wants::Messages, forum, calls.search(asker, script, deadline)).await?,
            ),
            ScriptOutput::Download => {
                let download =
                    calls.clone().download(asker, script, self.limits.clone(), admission.within, deadline);
                Reply::Downloaded(self.shown(Wants::Messages, forum, download).await?)
            }
            ScriptOutput::Changes(through) => {
                let changes = calls.clone().watch(asker, script, through, deadline).await?;
                Reply::Changes(self.until_rotation(changes, admission))
            }
            ScriptOutput::Plugin(path) => {
                Reply::Bytes(Box::pin(self.plugins.ask(asker, path, script, deadline)).await?)
            }
        })
    }

    async fn has_session(&self, key: &str, deadline: Instant) -> bool {
        let is_stored = || self.log.read(|state| state.session(key).is_some());
        is_stored() || self.log.fresh(deadline).await.is_err() || is_stored()
    }

    async fn is_user(
        &self,
        asker: &Asker,
        user: u32,
        is_fresh: bool,
        deadline: Instant,
    ) -> Result<bool, CallError> {
        if !is_fresh {
            self.log.fresh(deadline).await?;
        }
        let pay = || {
            if asker.forum.is_some() {
                return self.limits.read(asker);
            }
            // Without a forum, each site is tried for a resumed session.
            self.limits.read_of_peers(asker)?;
            self.charge_site_search(asker.client.address)
        };
        self.accounts.is_user(asker, user, pay, deadline).await
    }

    /// Ends a stream at its first item after a rotation, because it may have been routed by a pass that has ended.
    ///
    /// Clients open the stream again, and miss nothing.
    fn until_rotation<T: Send + 'static>(
        &self,
        stream: BoxStream<'static, T>,
        admission: &Admission,
    ) -> BoxStream<'static, T> {
        let log = self.log.clone();
        let before = admission.rotations;
        stream.take_while(move |_| ready(rotations(&log) == before)).boxed()
    }
}

fn rotations(log: &AgreedLog) -> u32 {
    log.read(|state| state.secrets().rotations)
}
