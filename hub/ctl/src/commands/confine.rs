//! `hubctl confine`: turns each command into a request of `sites.proto`.

use std::io::{Read, Write};

use loop_admin::AdminError;
use loop_proto::v1::{self, NoArguments, site_request::Action};

use super::environment::Run;
use crate::{args::confine::ConfineCommand, view::ConfinementView};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn confine(&mut self, command: &ConfineCommand) -> Result<(), AdminError> {
        let set = |off: bool, members_only| {
            Action::SetConfinement(v1::Confinement { confined: !off, members_only })
        };
        let (site, forum, action) = match command {
            ConfineCommand::Site { site, members_only, off } => {
                // Confining it again must not open it to everybody.
                let shown = self.ask_site(site, "", Action::Show(NoArguments {})).await?.sites.pop();
                let was_closed =
                    shown.and_then(|site| site.confinement).is_some_and(|before| before.members_only);
                (site.as_str(), "", set(*off, *members_only || was_closed && !off))
            }
            ConfineCommand::Forum { name, .. } if name.is_empty() => {
                return Err(AdminError::Usage("a forum has a name".to_owned()));
            }
            ConfineCommand::Forum { name, off } => ("", name.as_str(), set(*off, false)),
            ConfineCommand::Passwords { off } => ("", "", set(*off, false)),
            ConfineCommand::Show { site, name } => (
                site.as_deref().unwrap_or_default(),
                name.as_deref().unwrap_or_default(),
                Action::ShowConfinement(NoArguments {}),
            ),
            ConfineCommand::Allow { peer } | ConfineCommand::Disallow { peer } => {
                let peer_id = self.resolve(peer, &self.names().await?)?;
                let remove = matches!(command, ConfineCommand::Disallow { .. });
                ("", "", Action::EntrustPeer(v1::EntrustPeer { peer_id, remove }))
            }
        };
        let subject = match (site, forum) {
            ("", "") => "Forums with a password are",
            ("", _) => "The forum is",
            _ => "The site is",
        };
        let info = self.ask_site(site, forum, action).await?.confinement.unwrap_or_default();
        let is_opened = forum.is_empty()
            || self.ask_site(site, forum, Action::ShowRetention(NoArguments {})).await.is_ok();
        if !is_opened {
            writeln!(
                self.env.err,
                "hubctl: nobody has written in a forum of this name yet; check that it is spelt right"
            )?;
        }
        if !matches!(command, ConfineCommand::Show { .. }) {
            self.warn_of_refusals().await?;
        }
        let volunteers_read = self.admin.overview().await.ok().map(|overview| overview.volunteers_read);
        self.print(&ConfinementView { subject, volunteers_read, info })
    }
}
