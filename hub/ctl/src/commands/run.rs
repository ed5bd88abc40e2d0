//! One question from the command line, answered; or one change, made.

use std::{
    io::{Read, Write},
    path::Path,
    time::Duration,
};

use clap::CommandFactory;
use clap_complete::{Shell, generate};
use loop_admin::{Admin, AdminError};
use loop_backup::NextIds;
use loop_net::{paths, settings};
use loop_proto::v1::{
    BoundInfo, BoundUnit, HubNode, PeerState, archive_request::Action, show_forum_request::Which,
};
use serde_json::Value;

use super::{
    drain::Drain,
    environment::{Environment, Run},
    folder, peer_downloads,
    publish::{self, Publish},
    rotate,
    watch::{self, MIGRATIONS_MAX},
};
use crate::{
    amount::Setting,
    args::{
        Args, ClockCommand, Command,
        ids::AccountRef,
        invite::{Invite, InviteCommand},
        subcommands::{
            AccountCommand, AccountsCommand, BoundsCommand, HubCommand, PeerCommand, ProjectionCommand,
            RealtimeCommand, StaticCommand,
        },
    },
    table::Width,
    view::{
        AccountRemoved, AccountView, AccountsView, BoundsView, ClockView, CodeRevoked, ContentView,
        EvidenceView, HubInviteView, HubRemoved, HubsView, InvitationsView, InviteView, JoinCodesView,
        LimitsView, LoginLinkView, MigrationsView, Named, PasswordReset, PeerChanged, PeerTrusted, PeersView,
        ProjectionRebuilt, ProjectionVerified, ProjectionView, RealtimeConnectionsView, RealtimeUsersView,
        RemovedView, SaidView, StormView, TasksView, Verdict, VerifyView, progress::awaited,
        sole_copies_text,
    },
};

/// Asks, or changes, what `args` say and writes the answer.
pub async fn run<I: Read, O: Write, E: Write>(
    args: &Args,
    env: Environment<I, O, E>,
) -> Result<(), AdminError> {
    let admin = match &args.command {
        Command::Rotate(asked) if asked.all => rotate::after_earlier_rotation(|| admin(args)).await?,
        command if command.asks_hubs() => admin(args)?,
        _ => Admin::new(&[], args.timeout)?,
    };
    let width = if args.wide { Width::WIDE } else { env.terminal.unwrap_or(Width::USUAL) };
    Run { admin, json: args.json, width, env }.run(&args.command).await
}

fn admin(args: &Args) -> Result<Admin, AdminError> {
    let (hubs, token) =
        loop_admin::credentials(&args.hubs, args.admin_token.clone(), args.data_dir.as_deref())?;
    let mut admin = Admin::new(&hubs, args.timeout)?;
    if args.insecure_plaintext {
        admin = admin.in_plain_text();
    }
    match token {
        Some(token) => admin.with_token(token),
        None => Ok(admin),
    }
}

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    async fn run(mut self, command: &Command) -> Result<(), AdminError> {
        match command {
            Command::Status => self.status().await,
            Command::Doctor => self.doctor().await,
            Command::Top { limit } => self.top(*limit).await,
            Command::Events { follow, limit } => self.events(*limit, *follow).await,
            Command::Hub(HubCommand::Remove { hub, yes }) => self.remove_hub(*hub, *yes).await,
            Command::Hub(HubCommand::Invite { domain, expires }) => {
                let has_anchors = self.admin.peers().await?.iter().any(|peer| peer.anchor_of != 0);
                let made = self.admin.invite_hub(*expires).await?;
                self.print(&HubInviteView::new(made, domain.as_deref(), has_anchors))
            }
            Command::Hub(HubCommand::List) => self.print(&HubsView::from(self.admin.status().await?)),
            Command::Peers => self.peer(&PeerCommand::List).await,
            Command::Peer(command) => self.peer(command).await,
            Command::Invite(invite) => self.invite(invite).await,
            Command::Forums { peer, unhealthy, limit } => {
                self.forums(peer.as_ref(), *unhealthy, *limit).await
            }
            Command::Forum(command) => self.forum(command).await,
            Command::Tasks { forum, limit } => self.tasks(forum.map(|forum| forum.0.get()), *limit).await,
            Command::Ids => self.print(&NextIds::from(self.admin.ids().await?)),
            Command::Invitations { open, limit } => {
                let view = InvitationsView::from(self.admin.page_of_invitations(*open, *limit).await?);
                let (peers, names) = (view.peers(), self.names().await?);
                self.print_titled(&Named::new(view, peers, &names)).await
            }
            Command::Migrations { watch, interval_ms } => self.migrations(*watch, *interval_ms).await,
            Command::Plan { carry_out, yes } => self.plan(*carry_out, *yes).await,
            Command::Verify { forum, within } => self.verify(forum.0.get(), *within).await,
            Command::Confine(command) => self.confine(command).await,
            Command::Device(command) => self.device(command).await,
            Command::Archive(command) => self.archive(command).await,
            Command::Config(command) => self.config(command).await,
            Command::Duties => self.duties().await,
            Command::Accept { problem } => self.accept(*problem).await,
            Command::Check => self.check().await,
            Command::Decrypt { key_file } => self.decrypt(key_file).await,
            Command::MoveIn(args) => self.move_in(args).await,
            Command::MoveOut(args) => self.move_out(args).await,
            Command::AdoptImages { dir } => self.adopt_images(dir.as_deref()).await,
            Command::PluginTexts { switch } => self.plugin_texts(*switch).await,
            Command::Rotate(args) => self.rotate(args).await,
            Command::Clock(command) => self.clock(*command).await,
            Command::Dashboard => self.print(&LoginLinkView { link: self.admin.login_link().await? }),
            Command::Backup { dir, without_majority } => self.backup(dir, *without_majority).await,
            Command::Restore { dir, drill } => self.restore(dir, *drill).await,
            Command::Bounds(command) => self.bounds(command).await,
            Command::Static(command) => self.published(command).await,
            Command::Import { file } => self.import(file).await,
            Command::Account(command) => self.account(command).await,
            Command::Erase(command) => self.erase(command).await,
            Command::Site(command) => self.site(command).await,
            Command::Accounts(command) => self.accounts(command).await,
            Command::Limits { limit } => self.limits(*limit).await,
            Command::Evidence { verify: None } => self.evidence().await,
            Command::Evidence { verify: Some(file) } => self.signatures(file),
            Command::Realtime(command) => self.realtime(command).await,
            Command::Projection(command) => self.projection(*command).await,
            Command::Completions { shell } => self.completions(*shell),
            Command::ManPages { dir } => clap_mangen::generate_to(Args::command(), dir)
                .map_err(|error| AdminError::Usage(format!("cannot write into {}: {error}", dir.display()))),
        }
    }

    async fn tasks(&mut self, forum: Option<u32>, limit: u32) -> Result<(), AdminError> {
        if let Some(id) = forum {
            self.admin.forum(Which::ForumId(id)).await.map_err(|error| no_such_forum(id, error))?;
        }
        let tasks = TasksView::from(self.admin.tasks(forum, limit).await?);
        self.print_titled(&tasks).await
    }

    async fn limits(&mut self, limit: u32) -> Result<(), AdminError> {
        let mut view = LimitsView::from(self.admin.held_back(limit).await?);
        view.overloads = self.admin.overview().await?.overloads;
        let (peers, names) = (view.peers(), self.names().await?);
        self.print(&Named::new(view, peers, &names))
    }

    async fn evidence(&mut self) -> Result<(), AdminError> {
        let view = EvidenceView::from(self.admin.evidence().await?);
        let (peers, names) = (view.peers(), self.names().await?);
        self.print_titled(&Named::new(view, peers, &names)).await
    }

    /// Asks no hub.
    fn signatures(&mut self, file: &Path) -> Result<(), AdminError> {
        let unreadable = |why: String| {
            let file = file.display();
            AdminError::Usage(format!("{file}: {why}; it should have what `hubctl evidence --json` prints"))
        };
        // The hubs keep far less evidence than this.
        let bytes = paths::read(file, 256 << 20);
        let text = bytes
            .and_then(|bytes| settings::decode(&bytes))
            .map_err(|error| unreadable(error.to_string()))?;
        let answer: Value = serde_json::from_str(&text).map_err(|error| unreadable(error.to_string()))?;
        let view = SaidView::of(&answer);
        self.print(&view)?;
        view.problem().map_or(Ok(()), |why| Err(AdminError::Unequal(why)))
    }

    /// Asks no hub.
    fn completions(&mut self, shell: Shell) -> Result<(), AdminError> {
        let mut script = Vec::new();
        generate(shell, &mut Args::command(), "hubctl", &mut script);
        self.write(&script)
    }

    async fn account(&mut self, command: &AccountCommand) -> Result<(), AdminError> {
        match command {
            AccountCommand::Reset { email } => {
                let password = self.admin.reset_password(email).await?;
                self.print(&PasswordReset { email: email.clone(), password })
            }
            AccountCommand::Remove { email, yes } => {
                let removed = AccountRemoved::from(self.admin.account(email, 0, true).await?);
                if !yes {
                    self.confirm(&removed.warning(), email)?;
                }
                self.admin.remove_account(email).await?;
                self.print(&removed)
            }
        }
    }

    async fn accounts(&mut self, command: &AccountsCommand) -> Result<(), AdminError> {
        match command {
            AccountsCommand::List { sql: true, .. } => {
                let all = AccountsView::new(self.admin.accounts(u32::MAX, true).await?, true);
                self.write(all.sql().as_bytes())
            }
            AccountsCommand::List { full, limit, .. } => {
                self.print(&AccountsView::new(self.admin.accounts(*limit, *full).await?, *full))
            }
            AccountsCommand::Show { who, full } => {
                let (email, user) = match who {
                    AccountRef::Email(email) => (email.as_str(), 0),
                    AccountRef::User(user) => ("", *user),
                };
                let view = AccountView::from(self.admin.account(email, user, *full).await?);
                self.print_titled(&view).await
            }
        }
    }

    async fn bounds(&mut self, command: &BoundsCommand) -> Result<(), AdminError> {
        let mut bounds = self.admin.bounds().await?;
        if let BoundsCommand::Set { settings } = command {
            // A name that is none is the hubs' to refuse: they know all of them.
            for Setting { name, amount } in settings {
                let unit = bounds.iter().find(|bound| bound.name == *name).map(BoundInfo::unit);
                if let Some(unit) = unit.filter(|unit| *unit != amount.unit) {
                    return Err(AdminError::Usage(wrong_unit(name, unit)));
                }
            }
            let changes = settings.iter().map(|setting| (setting.name.clone(), setting.amount.value));
            bounds = self.admin.change_bounds(changes.collect()).await?;
            self.warn_of_refusals().await?;
        }
        self.print(&BoundsView::from(bounds))
    }

    async fn projection(&mut self, command: ProjectionCommand) -> Result<(), AdminError> {
        match command {
            ProjectionCommand::Status => {
                let view = ProjectionView::from(self.admin.projection().await?);
                self.print(&view)?;
                view.unwell().map_or(Ok(()), |why| Err(AdminError::Unwell(why)))
            }
            ProjectionCommand::Rebuild { within } => {
                let rebuilt = self.admin.rebuild_projection(within);
                let view = ProjectionRebuilt::from(
                    awaited("writing all rows anew", self.is_watched(), rebuilt).await?,
                );
                self.print(&view)
            }
            ProjectionCommand::Verify { within } => {
                let verified = self.admin.verify_projection(within);
                let view = ProjectionVerified::from(
                    awaited("comparing all rows", self.is_watched(), verified).await?,
                );
                self.print(&view)?;
                view.problem().map_or(Ok(()), |why| Err(AdminError::Unequal(why)))
            }
        }
    }

    async fn published(&mut self, command: &StaticCommand) -> Result<(), AdminError> {
        match command {
            StaticCommand::Publish { dir, prefix, prune, dry_run } => {
                let prefix = folder::prefix(prefix)?;
                let found = folder::walk(dir, &prefix, publish::files_max(&self.admin).await?)?;
                let found = self.without_imported_images(found, *dry_run).await?;
                let watched = self.is_watched();
                let publish = Publish { found, prefix, prune: *prune, dry_run: *dry_run, watched };
                let view = publish.run(&self.admin).await?;
                self.print(&view)
            }
            StaticCommand::List { prefix } => {
                self.print(&ContentView::from(self.admin.content(prefix).await?))
            }
            StaticCommand::Remove { paths, yes } => {
                let gone = publish::named(&self.admin, paths).await?;
                let view = RemovedView::of(&gone);
                if !yes && paths.iter().any(|path| path.ends_with('/')) {
                    self.confirm(&view.warning(), "yes")?;
                }
                publish::remove(&self.admin, gone).await?;
                self.print(&view)
            }
        }
    }

    async fn realtime(&mut self, command: &RealtimeCommand) -> Result<(), AdminError> {
        match command {
            RealtimeCommand::Users { limit } => {
                self.print(&RealtimeUsersView::from(self.admin.realtime_users(*limit).await?))
            }
            RealtimeCommand::Connections { limit } => {
                self.print(&RealtimeConnectionsView::from(self.admin.realtime_connections(*limit).await?))
            }
            RealtimeCommand::Storm => self.print(&StormView::from(self.admin.storm().await?)),
        }
    }

    async fn remove_hub(&mut self, hub: u64, yes: bool) -> Result<(), AdminError> {
        let status = self.admin.status().await?;
        let members: Vec<(HubNode, bool)> =
            status.hubs.into_iter().filter_map(|info| Some((info.node?, info.voter))).collect();
        let Some((HubNode { grpc_addr: at, .. }, _)) = members.iter().find(|(node, _)| node.node_id == hub)
        else {
            let known: Vec<String> = members.iter().map(|(node, _)| format!("h{}", node.node_id)).collect();
            return Err(AdminError::NotFound(format!(
                "no hub h{hub} in the group, which is {}; `hubctl status` shows them",
                known.join(", ")
            )));
        };
        let voters = members.iter().filter(|(node, votes)| *votes && node.node_id != hub).count();
        if !yes {
            let warning = HubRemoved::warning(voters).map(|warning| format!(" {warning}."));
            let means = format!(
                "h{hub} ({at}) leaves the group for ever: its data is of no more use, and its number is never used \
                 again.{}",
                warning.unwrap_or_default()
            );
            self.confirm(&means, &format!("h{hub}"))?;
        }
        let staying = self.admin.remove_hub(hub).await?;
        self.print(&HubRemoved { hub, staying, voters })
    }

    async fn peer(&mut self, command: &PeerCommand) -> Result<(), AdminError> {
        let names = self.names().await?;
        let (wanted, state) = match command {
            PeerCommand::List => return self.print(&PeersView::from(names.peers)),
            PeerCommand::Show { peer, limit } => return self.show_peer(peer, *limit, &names).await,
            PeerCommand::Drain { peer, .. } => (peer, PeerState::Draining),
            PeerCommand::Pause { peer } => (peer, PeerState::Paused),
            PeerCommand::Resume { peer } => (peer, PeerState::Active),
            PeerCommand::Remove { peer, .. } => (peer, PeerState::Removed),
            PeerCommand::Trust { peer, owner } => {
                let peer = self.resolve(peer, &names)?;
                self.admin.trust_peer(peer, owner.as_deref().unwrap_or_default()).await?;
                return self.print(&PeerTrusted::new(peer, owner.clone(), &names));
            }
        };
        let peer = self.resolve(wanted, &names)?;
        if let PeerCommand::Remove { yes: false, .. } = command {
            let (shown, typed) = (names.with_id(peer), names.typed(peer));
            let sole = names.get(peer).map_or(0, |info| info.sole_copies);
            self.confirm(&removal(&shown, &typed, sole), &typed)?;
        }
        let reply = self.admin.change_peer_state(peer, state).await?;
        let view = PeerChanged::new(peer, state, &reply, &names);
        // With --json, the error must be the only text on stderr.
        if state != PeerState::Active && !(self.json && view.problem().is_some()) {
            self.warn_of_refusals().await?;
        }
        match command {
            PeerCommand::Drain { watch: true, wait, interval_ms, .. } => {
                let drain =
                    Drain { peer, every: *interval_ms, wait: *wait, shown: self.shown(), width: self.width };
                drain.watch(&self.admin, &names, &mut self.env.out).await
            }
            _ => {
                self.print(&view)?;
                view.problem().map_or(Ok(()), |why| Err(AdminError::Impossible(why)))
            }
        }
    }

    async fn invite(&mut self, invite: &Invite) -> Result<(), AdminError> {
        match invite.command {
            None => {
                let owner = invite.owner.as_deref().unwrap_or("operator");
                let made = self.admin.invite(owner, invite.expires, invite.uses).await?;
                // The code is shown only once it is restricted.
                let restriction = made
                    .info
                    .as_ref()
                    .filter(|_| invite.archive_only)
                    .map(|info| Action::OnlyCode(info.number));
                let lacks_archive = match self.admin.archive(restriction).await {
                    Err(error) if invite.archive_only => return Err(error),
                    reply => reply.is_ok_and(|reply| reply.key_id.is_empty()),
                };
                // The code exists, so it is shown even if this question fails.
                let overview = self.admin.overview().await.ok();
                let made = InviteView::from(made)
                    .with_archive(invite.archive_only, lacks_archive)
                    .with_downloads(overview.as_ref().map(|overview| overview.has_downloads))
                    .with_notice(overview.map(|overview| overview.volunteers_read));
                self.print(&if invite.qr { made.with_qr() } else { made })
            }
            Some(InviteCommand::List) => self.print(&JoinCodesView::from(self.admin.join_codes().await?)),
            Some(InviteCommand::Publish { ref paths }) => {
                let view = peer_downloads::publish(&self.admin, paths, self.is_watched()).await?;
                self.print(&view)
            }
            Some(InviteCommand::Revoke { code }) => {
                self.admin.revoke_join_code(code).await?;
                self.print(&CodeRevoked { code })
            }
        }
    }

    async fn migrations(&mut self, watch: bool, every: Duration) -> Result<(), AdminError> {
        let (now_ms, width, shown) = (self.env.now_ms, self.width, self.shown());
        if watch {
            return watch::watch(&self.admin, every, shown, (now_ms, width), &mut self.env.out).await;
        }
        let open = self.admin.page_of_invitations(true, MIGRATIONS_MAX).await?;
        if open.more {
            writeln!(
                self.env.err,
                "hubctl: there are more; `hubctl invitations --open --limit N` lists them"
            )?;
        }
        let view = MigrationsView::new(open.invitations, None, now_ms);
        let (peers, names) = (view.peers(), self.names().await?);
        self.print_titled(&Named::new(view, peers, &names)).await
    }

    async fn clock(&mut self, command: ClockCommand) -> Result<(), AdminError> {
        let mut view = ClockView::from(self.admin.clock(false).await?);
        if let ClockCommand::Confirm { yes } = command {
            if !yes {
                self.confirm(&view.warning(), "yes")?;
            }
            view = ClockView::from(self.admin.clock(true).await?);
        }
        self.print(&view)
    }

    async fn verify(&mut self, forum: u32, within: Duration) -> Result<(), AdminError> {
        let names = self.names().await?;
        let verified = self.admin.verify_forum_within(forum, within);
        let verified = awaited("comparing all copies", self.is_watched(), verified).await?;
        let mut view = VerifyView::new(forum, verified, &names);
        if view.verdict != Verdict::Unanswered {
            view.add_check(
                &awaited("checking all copies", self.is_watched(), self.admin.check_forum(forum, false))
                    .await?,
            );
        }
        self.print_titled(&view).await?;
        match (view.problem(), view.verdict) {
            (None, _) => Ok(()),
            (Some(problem), Verdict::Unanswered) => Err(AdminError::Unfinished(problem)),
            (Some(problem), Verdict::NothingToCompare) => Err(AdminError::Impossible(problem)),
            (Some(problem), Verdict::Differ | Verdict::Equal) => Err(AdminError::Unequal(problem)),
        }
    }
}

fn wrong_unit(name: &str, unit: BoundUnit) -> String {
    match unit {
        BoundUnit::Unspecified => format!("{name} is a number of things, as {name}=2000"),
        BoundUnit::Bytes => format!("{name} is a size, as {name}=512MiB or {name}=4GiB"),
        BoundUnit::Ms => format!("{name} is a time, as {name}=90s, {name}=15min or {name}=30d"),
    }
}

fn no_such_forum(id: u32, error: AdminError) -> AdminError {
    match error {
        AdminError::NotFound(_) => {
            AdminError::NotFound(format!("nobody has opened forum f{id}; `hubctl forums` lists them"))
        }
        other => other,
    }
}

fn removal(shown: &str, typed: &str, sole_copies: u32) -> String {
    let loss = sole_copies_text(sole_copies).map(|loss| format!("{shown} has {loss}. ")).unwrap_or_default();
    format!(
        "{loss}Removing {shown} treats it as lost: its connections are refused and its forums have a replica less \
         until others have copies. If it still runs, `hubctl peer drain {typed}` empties it first without that."
    )
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    /// What is printed without a hub.
    async fn printed(line: [&str; 3]) -> String {
        let (args, mut out) = (Args::parse_from(line), Vec::new());
        let env = Environment {
            now_ms: 0,
            input: std::io::empty(),
            out: &mut out,
            err: std::io::sink(),
            terminal: None,
            asks: false,
        };
        run(&args, env).await.unwrap();
        String::from_utf8(out).unwrap()
    }

    #[tokio::test]
    async fn shells_and_readers_of_manuals_are_told_all_commands_without_a_hub() {
        let script = printed(["hubctl", "completions", "bash"]).await;
        assert!(["migrations", "--unhealthy"].iter().all(|word| script.contains(word)), "{script}");
        let manual = tempfile::tempdir().unwrap();
        printed(["hubctl", "man-pages", manual.path().to_str().unwrap()]).await;
        assert!(["hubctl.1", "hubctl-forum-owner.1"].iter().all(|page| manual.path().join(page).is_file()));
    }

    #[test]
    fn removing_a_peer_says_what_to_do_instead() {
        let means = removal("p3 attic", "attic", 0);
        assert!(
            removal("p3", "p3", 2).starts_with("p3 has THE ONLY COPY KNOWN TO BE UP TO DATE of 2 forums: ")
        );
        assert!(means.contains("p3 attic") && means.contains("`hubctl peer drain attic`"), "{means}");
    }
}
