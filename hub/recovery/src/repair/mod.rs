//! Repair: makes new files for a stopped standalone server from what is readable of its own, and from a backup.

mod absence;
mod backup;
mod base;
mod check;
mod examine;
mod forward;
mod keys;
mod sites;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use loop_atomjump::{dates, import::is_shown};
use loop_backup::Backup;
use loop_net::{io::Io, paths};
use loop_peer::{
    backend::embedded::{Rebuild, Salvage, is_in_use},
    identity::{Identity, PeerSecret},
    message_keys,
};
use loop_proto::{
    hub_folder::{ANCHOR_FOLDER, FORMAT_FILE, RECOVERY_FOLDER},
    ids::{ForumId, typed},
    import_file::LOST_PASSWORD,
    v1::fact::Kind as Row,
    words::counted,
};

pub use self::{backup::TemporaryHub, check::check};
use self::{
    base::{Base, Sources},
    examine::{Examined, identity_of},
    keys::Keys,
};
use crate::{
    advice::{is_alone, remedy},
    commands,
    config::RecoveryConfig,
    exchange::{self, Preparation},
    files,
    losses::Losses,
    outside::Outside,
    plan::Plan,
    rebuild::{Merge, Outcome, replace_secret},
    report::{self, Report, listed},
    stored,
};

/// What the operator has asked for. `loop-hub recover --help` explains the options.
pub struct Request {
    /// This is the folder of a backup.
    pub backup: Option<PathBuf>,
    /// These are data folders of peers.
    pub peers: Vec<PathBuf>,
    /// The repair may go on although something is lost.
    pub accept_loss: bool,
    /// These are the values of `--open`.
    pub open: Vec<String>,
}

/// Repairs the data folder, and returns the report for the operator. `program` is the path of `loop-hub`.
pub fn run(
    config: &RecoveryConfig,
    request: &Request,
    program: &Path,
    temporary_hub: TemporaryHub<'_>,
) -> Result<String> {
    let data_dir = &config.hub.data_dir;
    if !data_dir.join(RECOVERY_FOLDER).exists() && !prepare(config, request, program, temporary_hub)? {
        let mut report = "The log, the snapshot and the anchor are intact.\n".to_owned();
        if request.backup.is_some() || !request.peers.is_empty() {
            report += "No other source was used. `hubctl restore` adds a backup to the running server.\n";
        }
        return Ok(report);
    }
    let date = dates::sql(Io::system().now_ms() / 1000).replace(' ', "T").replace(':', "-");
    let finished = exchange::finish(data_dir, &date)
        .context("cannot exchange the files: mend that, and run this again")?;
    let (report, aside) = finished.context("the new files are gone")?;
    let result = report::conclusion(&report);
    let aside = aside.display();
    Ok(format!(
        "{report}{result} Start it, and make a backup.\nThe old files are in {aside}. Erasures do not reach them, so delete that \
         folder when you no longer need it.\n"
    ))
}

/// Makes and commits the new files. Returns false if the old ones are good.
fn prepare(
    config: &RecoveryConfig,
    request: &Request,
    program: &Path,
    temporary_hub: TemporaryHub<'_>,
) -> Result<bool> {
    ensure!(
        is_alone(&config.hub),
        "this hub is one of a group, which has what it has lost: {}",
        remedy(false)
    );
    ensure!(
        config.has_anchor,
        "this hub has no anchor. Recover into an empty --data-dir, with --standalone and with --peer for each peer's folder"
    );
    let daily = if request.backup.is_none() { backup::newest_daily(config)? } else { None };
    let backup = request.backup.as_deref().or(daily.as_deref()).map(Backup::open).transpose()?;
    let peers: Vec<Salvage> = request.peers.iter().map(|dir| open_peer(dir)).collect::<Result<_>>()?;
    let work = Preparation::begin(&config.hub.data_dir).context("cannot write into the data folder")?;
    let Examined { mut stored, database, notes, plan, anchor_damage } =
        Examined::read(config, program, &work.scratch, backup.as_ref(), &peers)?;
    let hubs: Vec<u64> =
        stored.members.iter().flat_map(|members| members.nodes().map(|(id, _)| *id)).collect();
    ensure!(hubs.len() <= 1, "this hub is one of a group, which has what it has lost: {}", remedy(false));
    ensure!(
        hubs.iter().all(|hub| *hub == config.hub.hub_id.get()),
        "this is the folder of h{}: give --node-id",
        listed(&hubs)
    );

    let mut report = Report::default();
    stored.damage.drain(..).chain(anchor_damage).for_each(|damage| report.damaged(damage));
    if stored.next_index == 0 && report.is_empty() {
        ensure!(
            !peers.is_empty() || backup.is_some() && config.hub.data_dir.join(FORMAT_FILE).exists(),
            "{} has no data of a hub: name its folder with --data-dir",
            config.hub.data_dir.display()
        );
    } else if report.is_empty() {
        ensure!(
            backup
                .as_ref()
                .and_then(|backup| backup.group)
                .is_none_or(|group| group == stored.identity.group),
            "no file is damaged, but the backup is of another server. If this one has begun anew after a loss, start it, and run \
             `hubctl restore`"
        );
        if request.open.is_empty() {
            return Ok(false);
        }
    }
    if let Some(daily) = &daily {
        report.note(format!("the daily backup {} supplies what cannot be read", daily.display()));
        if daily.extension().is_some() {
            report.note(
                "it is incomplete: afterwards, `hubctl restore` adds what it lacks from an older one"
                    .to_owned(),
            );
        }
    }
    let sources = Sources {
        config,
        program,
        temporary_hub,
        scratch: &work.scratch,
        backup: backup.as_ref(),
        database: &database,
        peers: &peers,
        notes: &notes,
        keys: Keys::find(
            &stored.state,
            &config.hub.data_dir.join(ANCHOR_FOLDER),
            backup.as_ref(),
            &request.peers,
        )?,
    };
    let mut base = sources.base(plan, &mut stored, &mut report)?;
    rebuild_anchor(&sources, &mut base, request, &work.new.join(ANCHOR_FOLDER), &mut report)?;
    open_forums(&mut base, &request.open, &mut report)?;
    if let Some(backup) = backup.as_ref().filter(|backup| backup.group == Some(base.group)) {
        backup::note_date(backup, &mut base.state)?;
    }
    let messages = count_messages(&work.new.join(ANCHOR_FOLDER))?;
    report.note(format!("the recovered hub holds {}", counted(messages, "message")));
    let kept_index = if plan == Plan::Keep { stored.next_index } else { 0 };
    match base.lost_end {
        Some(recovery) => base.state.note_recovery(recovery),
        None => base.state.begin_archive_epoch(kept_index, Io::system().now_ms()),
    }
    base.state.check_invariants()?;

    stored::install(
        &config.hub,
        &Outside::system(),
        &work.new,
        &base.state,
        (stored.identity.folder, base.group),
        stored.next_index + 1,
    )?;
    work.commit(&report.to_string()).context("cannot write into the data folder")?;
    Ok(true)
}

/// Counts the messages that readers get from the anchor in this folder.
fn count_messages(anchor: &Path) -> Result<usize> {
    let mut count = 0;
    Salvage::of_folder(anchor).each_row(|row| {
        count += usize::from(matches!(&row, Row::MessageStored(row) if is_shown(row)));
        anyhow::Ok(())
    })?;
    Ok(count)
}

fn open_peer(dir: &Path) -> Result<Salvage> {
    let database = Salvage::of_folder(dir);
    database
        .path
        .metadata()
        .map_err(|error| paths::explain(&database.path, &error))
        .with_context(|| format!("--peer {}: this is not a peer's data folder", dir.display()))?;
    ensure!(!is_in_use(dir)?, "--peer {}: stop that peer first", dir.display());
    Ok(database)
}

/// Makes the anchor's folder `new`.
fn rebuild_anchor(
    sources: &Sources<'_>,
    base: &mut Base<'_>,
    request: &Request,
    new: &Path,
    report: &mut Report,
) -> Result<()> {
    let old = sources.config.hub.data_dir.join(ANCHOR_FOLDER);
    let Outcome { missing, uncertain, overruled, guessed, .. } = rebuild_database(sources, base, &old, new)?;
    // The file comes to list only keys that the server has had, with its present one first.
    let mut keys = sources.keys.former.iter().chain(base.state.message_key());
    keys.try_for_each(|key| message_keys::remember(new, key))?;
    // Only after an unbroken log do the other replicas keep their copies, which must then equal the anchor's.
    let is_log_whole = base.later.is_empty() && base.restored.is_none() && !base.must_skip_records;
    if is_log_whole
        && guessed.into_iter().try_for_each(|row| commands::repair_message(&mut base.state, row)).is_err()
    {
        report.note(
            "some copies may differ in which messages are encrypted: `hubctl check` names them".to_owned(),
        );
    }
    let Base { state, anchor, restored, .. } = base;
    let own: Vec<PathBuf> = [old.as_path()]
        .into_iter()
        .chain(restored.iter().filter_map(|one| one.path.parent()))
        .map(Path::to_owned)
        .collect();
    let others: Vec<PathBuf> =
        request.peers.iter().chain(sources.backup.map(|backup| &backup.dir)).cloned().collect();
    let paths = files::gather(state, *anchor, &own, &others, new)?;

    missing.iter().for_each(|(forum, ids)| {
        report.lost(format!("{} of {forum}: {}", counted(ids.len(), "message"), listed(ids)))
    });
    if !paths.is_empty() {
        report.lost(format!(
            "{} of images or published files; `hubctl check` lists them",
            counted(paths.len(), "file")
        ));
    }
    if !uncertain.is_empty() {
        report.lost(format!(
            "perhaps settings, subscriptions or old messages of {}, or changes to them",
            listed(&uncertain)
        ));
    }
    if !overruled.is_empty() {
        report.note(format!(
            "the subscribers of {} are taken from the hub's own list, because the copies differ from it",
            listed(&overruled)
        ));
    }
    let lacks_settings = !uncertain.is_empty() && sources.backup.is_none();
    let losses = Losses { forums: missing.keys().copied().collect(), paths, lacks_settings };
    if request.accept_loss {
        missing.iter().try_for_each(|(forum, ids)| commands::remove_messages(state, *forum, ids))?;
        files::give_up(state, *anchor, &losses.paths)?;
    } else if losses != Losses::default() {
        losses.store(new)?;
        report.note("the hub reports these losses until this runs again with a backup that has them, or with --accept-loss".to_owned());
    }

    let peer = state.peer(*anchor).context("the state has no anchor")?.clone();
    let io = Io::system();
    let renewed =
        || Identity { secret: PeerSecret::random(&io), peer_id: Some(peer.id), joined_at_ms: io.now_ms() };
    let identity = identity_of(&peer, &old).unwrap_or_else(renewed);
    replace_secret(&peer, identity.secret.sha256())
        .into_iter()
        .try_for_each(|command| commands::apply(state, command))?;
    Ok(identity.store(new)?)
}

fn rebuild_database(sources: &Sources<'_>, base: &mut Base<'_>, old: &Path, new: &Path) -> Result<Outcome> {
    let out = Rebuild::begin(new)?;
    let mut merge = Merge::new(&base.state, base.anchor, Some(&out));
    merge.add_keys(&sources.keys.all);
    let current: Vec<&Salvage> = base.later.iter().copied().chain(&base.restored).collect();
    current.iter().try_for_each(|database| merge.add_current(database))?;
    // An older database may be the only one that has a forum.
    let is_older = |database: &&Salvage| current.iter().all(|one| one.path != database.path);
    let set_aside = Salvage::of_set_aside(old);
    for database in [sources.database].into_iter().chain(&set_aside).filter(is_older) {
        if current.is_empty() { merge.add_own(database, old) } else { merge.add_other(database) }?;
    }
    sources.peers.iter().filter(is_older).try_for_each(|database| merge.add_other(database))?;
    if let Some(backup) = sources.backup.filter(|_| base.restored.is_none()) {
        backup::add_rows(backup, &mut merge, backup.group == Some(base.group))?;
    }
    let outcome = merge.finish(0)?;
    if base.must_skip_records {
        base.state.skip_lost_records(base.state.newest(), Io::system().now_ms());
    }
    out.finish(base.state.newest())?;
    Ok(outcome)
}

fn open_forums(base: &mut Base<'_>, asked: &[String], report: &mut Report) -> Result<()> {
    let locked = base.state.forums().filter(|forum| forum.access.password.as_deref() == Some(LOST_PASSWORD));
    let mut forums: Vec<ForumId> = locked.map(|forum| forum.id).collect();
    if !asked.iter().any(|name| name == "all") {
        let find = |name: &String| {
            let forum = typed(name, 'f').and_then(ForumId::new).filter(|forum| forums.contains(forum));
            forum.with_context(|| {
                format!("--open {name}: this is no forum that was closed because its password is lost")
            })
        };
        forums = asked.iter().map(find).collect::<Result<_>>()?;
    }
    forums.iter().try_for_each(|forum| commands::set_password(&mut base.state, *forum, ""))?;
    let (private, public): (Vec<_>, Vec<_>) =
        forums.into_iter().partition(|forum| base.state.is_shut_out(None, *forum));
    if !public.is_empty() {
        report.note(format!("everybody can read {} now", listed(&public)));
    }
    if !private.is_empty() {
        report.note(format!("{} need no password now, and stay closed to strangers", listed(&private)));
    }
    Ok(())
}
