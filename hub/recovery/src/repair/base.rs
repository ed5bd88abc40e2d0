//! Chooses the state that a recovery continues from, and brings it up to date if the log has lost entries.
//!
//! That is the hub's own state as far as it can be read. If the backup is newer, or nothing can be read, it is the restored backup.

use std::{cmp::Reverse, path::Path};

use anyhow::{Context, Result, ensure};
use loop_atomjump::dates;
use loop_backup::Backup;
use loop_net::io::Io;
use loop_peer::backend::embedded::Salvage;
use loop_proto::{hub_folder::ANCHOR_FOLDER, ids::PeerId, sites::Scope, v1, words::counted};
use loop_raft_store::machine::{
    Bounds, HubState, PeerState, level,
    sites::{Kind, Value},
};

use super::{
    absence::Absence,
    backup::TemporaryHub,
    forward::{Changes, Forward},
    keys::Keys,
    sites,
};
use crate::{
    commands,
    config::RecoveryConfig,
    files,
    image_notes::ImageNotes,
    plan::{Log, Plan},
    rebuild::anchor_of,
    report::{Report, listed},
    site_notes::{Moment, SiteNotes, has_other_peers},
    stored::Stored,
};

const NO_DATABASE: &str = "messages since then that no intact database has, and any password that their forums have \
                           got since: tell the owners of forums to check theirs";

const AFTER_BACKUP: &str =
    "if somebody else has this backup, run `hubctl rotate`, also if you have done so before";

const ROTATED_AGAIN: &str = "the secrets were rotated after what could be read, so the key of private messages is replaced again. Sites may have \
                             their former keys back: run `hubctl rotate` once more, and then make a new backup";

const ONLY_IN_LOG: &str =
    "accounts, logins, forums' owners, held messages, reports, mail settings, volunteers and published files";

/// What is at hand to replace lost entries.
pub struct Sources<'a> {
    pub config: &'a RecoveryConfig,
    /// This program.
    pub program: &'a Path,
    pub temporary_hub: TemporaryHub<'a>,
    pub scratch: &'a Path,
    pub backup: Option<&'a Backup>,
    /// The anchor's database, and those of other peers.
    pub database: &'a Salvage,
    pub peers: &'a [Salvage],
    /// The notes beside these databases, the newest first.
    pub notes: &'a [SiteNotes],
    pub keys: Keys,
}

/// The state to continue from.
pub struct Base<'a> {
    pub state: HubState,
    pub anchor: PeerId,
    /// The group's id, where the hub's own files do not have it.
    pub group: u64,
    /// The databases with which the state was brought up to date, the most advanced first.
    pub later: Vec<&'a Salvage>,
    /// The anchor's database of the temporary hub.
    pub restored: Option<Salvage>,
    /// The lost entries had records, whose ids must be skipped once the anchor's database is up to date.
    pub must_skip_records: bool,
    /// Where the log broke off, if other peers may have something of its lost end that the recovery has not got.
    pub lost_end: Option<v1::Recovery>,
}

impl<'a> Sources<'a> {
    /// The databases that may have more than a state with this last record, the most advanced first.
    fn later_than(&self, record: u64, report: &mut Report) -> Vec<&'a Salvage> {
        let all = [self.database].into_iter().chain(self.peers).filter(|one| one.path.exists());
        let (mut later, older): (Vec<_>, Vec<_>) =
            all.partition(|one| one.cursor.is_none_or(|cursor| cursor >= record));
        older.iter().for_each(|one| report.note(format!("{} ends before that", one.path.display())));
        later.sort_by_key(|database| (Reverse(database.cursor), database.damage.is_some()));
        later
    }

    /// Takes the state out of `stored`, so that only one is in memory at a time.
    pub fn base(&self, plan: Plan, stored: &mut Stored, report: &mut Report) -> Result<Base<'a>> {
        let state = std::mem::replace(&mut stored.state, HubState::new(Bounds::STANDARD));
        let anchor = anchor_of(&state, self.config.hub.hub_id).map(|anchor| anchor.id);
        // A hub whose log was lost altogether has founded a new group by now.
        let own_group = (anchor.is_some() || !state.is_founded()).then_some(stored.identity.group);
        let mut groups = own_group
            .into_iter()
            .chain(self.notes.iter().map(|notes| notes.group))
            .filter(|group| *group != 0);
        let group = groups.next().unwrap_or(0);
        ensure!(
            plan == Plan::Keep || groups.all(|other| other == group),
            "a peer's folder is of another server: leave it out"
        );

        let (mut base, saved, since_ms) = match anchor.filter(|_| plan != Plan::Restore) {
            Some(anchor) => {
                let saved = Moment::of(&state);
                let since_ms = state.now().0;
                let own = Base {
                    state,
                    anchor,
                    group,
                    later: Vec::new(),
                    restored: None,
                    must_skip_records: false,
                    lost_end: None,
                };
                (own, saved, Some(since_ms))
            }
            None => {
                drop(state);
                let saved = self
                    .backup
                    .map(|backup| Moment { record: backup.forums_record, at_ms: backup.begun_at_ms });
                (self.restore(group, report)?, saved.unwrap_or_default(), saved.map(|saved| saved.at_ms))
            }
        };
        if plan == Plan::Keep {
            return Ok(base);
        }
        let was_rotated = self.keys.have_replaced(&base.state);
        if base.restored.is_some() || base.state.message_key().is_none() {
            self.keys.hand_to(&mut base.state)?;
        }
        if was_rotated {
            commands::rotate(&mut base.state)?;
        }
        self.keys.add_former_to(&mut base.state)?;
        if was_rotated || base.restored.is_some() {
            report.note(if was_rotated { ROTATED_AGAIN } else { AFTER_BACKUP }.to_owned());
        }
        report.lost(match since_ms {
            Some(ms) => format!("changes to {ONLY_IN_LOG} after {}", dates::utc(ms)),
            None => format!("all {ONLY_IN_LOG}, because no backup was given"),
        });
        base.later = self.later_than(saved.record, report);
        let notes = self.newest_notes(&base, saved, report);
        self.roll_forward(&mut base, saved, &notes, stored, report)?;
        Ok(base)
    }

    /// What all sources together know of sites. The base's own were saved at `saved`, or soon after it.
    fn newest_notes(&self, base: &Base<'_>, saved: Moment, report: &mut Report) -> SiteNotes {
        let last_record =
            self.backup.filter(|_| base.restored.is_some()).map_or(saved.record, |backup| backup.last_record);
        let (newer, older): (Vec<_>, Vec<_>) =
            self.notes.iter().cloned().partition(|SiteNotes { moment, .. }| {
                moment.record > last_record || moment.record >= saved.record && moment.at_ms > saved.at_ms
            });
        let since = newer.first().map_or("that".to_owned(), |notes| dates::utc(notes.moment.at_ms));
        report.lost(format!("any change to sites, bans and confinement after {since}: tell the owners of sites to check theirs"));
        let all = newer.into_iter().chain([SiteNotes::of(&base.state, base.group)]).chain(older);
        all.reduce(sites::combined).unwrap_or_default()
    }

    fn restore(&self, group: u64, report: &mut Report) -> Result<Base<'a>> {
        let of_backup = self.backup.and_then(|backup| backup.group);
        ensure!(
            group == 0 || of_backup.is_none_or(|of_backup| of_backup == group),
            "the backup is of another server, whose users may have other ids. Leave out --backup, move a daily backup away, or restore it into a new server"
        );
        let dir = self.scratch.join("restored");
        let (config, left_out) = (self.temporary_hub)(&dir, self.backup)?;
        left_out.into_iter().for_each(|said| report.lost(said));
        let Stored { state, identity, log, .. } =
            Stored::read(&config, self.program, &self.scratch.join("restored-copy"))?;
        let has_new_ids = state.sites().of_kind(Scope::GROUP, Kind::Restoration).any(
            |entry| matches!(&entry.value, Value::Restoration(ids) if ids.message_first != 0 && ids.messages_raised != 0 || ids.users_raised != 0),
        );
        ensure!(
            log == Log::Whole && !has_new_ids,
            "the restore has not kept the backup's ids: run this again"
        );
        report.note(
            "volunteers' peers, if there are any, must join again with new codes from `hubctl invite`"
                .to_owned(),
        );
        Ok(Base {
            anchor: anchor_of(&state, config.hub_id).context("the temporary hub has no anchor")?.id,
            state,
            group: of_backup.or(Some(group).filter(|group| *group != 0)).unwrap_or(identity.group),
            later: Vec::new(),
            restored: Some(Salvage::of_folder(&dir.join(ANCHOR_FOLDER))),
            must_skip_records: false,
            lost_end: None,
        })
    }

    fn absence(&self, base: &Base<'_>, base_record: u64) -> Absence<'a> {
        if self.database.damage.is_some()
            || self.database.cursor <= Some(base_record)
            || !self.peers.is_empty()
        {
            return Absence::Unknown;
        }
        // A restored state knows none of the old peers.
        let has_limit = self.config.anchor_disk_bytes.is_some();
        Absence::of(self.notes.first(), base_record, has_limit || has_other_peers(&base.state))
    }

    fn roll_forward(
        &self,
        base: &mut Base<'a>,
        saved: Moment,
        notes: &SiteNotes,
        stored: &Stored,
        report: &mut Report,
    ) -> Result<()> {
        let base_record = saved.record;
        let absence = self.absence(base, base_record);
        let Base { state, anchor, restored, later, must_skip_records, lost_end, .. } = base;
        let (anchor, is_own, recovery) =
            (*anchor, restored.is_none(), state.recovery(0, Io::system().now_ms()));
        // An anchor that is behind still needs the state's records.
        *must_skip_records = is_own && later.is_empty();
        let has_anchor = later.iter().any(|one| one.path == self.database.path && one.damage.is_none());
        let forward = Forward {
            first_new_message: state.ids().message,
            state,
            anchor,
            base_record,
            saved_at_ms: Some(saved.at_ms).filter(|at_ms| *at_ms > 0),
            now_ms: Io::system().now_ms(),
            absence,
            keys: &self.keys.all,
            own_database: self.database,
            keeps_records: *must_skip_records,
            changes: Changes::default(),
        };
        let changes = forward.run(later, notes, report)?;
        let image_notes = ImageNotes::load(&self.config.hub.data_dir.join(ANCHOR_FOLDER));
        let unknown_images =
            files::name_images(state, anchor, &changes.images, &image_notes, &stored.later_images)?;
        let newest = self.notes.first();
        if absence == Absence::Deleted {
            files::drop_erased_images(state, anchor, &self.config.hub.data_dir.join(ANCHOR_FOLDER))?;
        } else if has_other_peers(state) || newest.is_some_and(|notes| notes.has_other_peers) {
            let noted = newest
                .filter(|notes| notes.moment.record > base_record)
                .into_iter()
                .flat_map(|notes| &notes.forums);
            let forums =
                changes.elsewhere.len() + noted.filter(|key| state.forum_by_key(**key).is_none()).count();
            let databases = [self.database].into_iter().chain(self.peers).chain(restored.as_ref());
            let folders: Vec<&Path> = databases.filter_map(|database| database.path.parent()).collect();
            let images = files::leave_images_to_others(state, anchor, &folders)? + unknown_images;
            if forums + images > 0 {
                *lost_end = (is_own && state.level() >= level::RELEASE_0_3).then_some(recovery);
                report.lost(lost_elsewhere(forums, images, lost_end.is_some()));
            }
        }
        if !has_anchor || later.iter().any(|database| database.damage.is_some()) {
            report.lost(NO_DATABASE.to_owned());
        }
        if unknown_images > 0 {
            report.lost(format!("{} shared since then", counted(unknown_images, "image")));
        }
        report_changes(&changes, report);
        if !later.is_empty()
            && state.peers().any(|peer| peer.id != anchor && peer.state != PeerState::Removed)
        {
            report.note("volunteers' peers get their copies from the anchor again".to_owned());
        }
        Ok(())
    }
}

fn lost_elsewhere(forums: usize, images: usize, is_saved: bool) -> String {
    let rest = if is_saved {
        "Their peers bring back what the log knew of, and save the rest in their folder `forgotten`"
    } else {
        "The data folders of their peers have them: copy these before the peers connect again"
    };
    format!(
        "changes since then to {} and {} that the anchor does not have. Volunteers may have them. {rest}",
        counted(forums, "forum"),
        counted(images, "image")
    )
}

fn report_changes(changes: &Changes, report: &mut Report) {
    if !changes.unaddressed.is_empty() {
        report.lost(format!("private messages to users who never existed: {}", listed(&changes.unaddressed)));
    }
    if changes.placeholders > 0 {
        report.lost(format!(
            "the texts of {}, which no key here decrypts. They are kept: `hubctl decrypt` brings them back with the file \
             `message.key` in the old server's folder `anchor`. If you have a newer backup, recover again with it instead, \
             because it also has their readers' accounts",
            counted(changes.placeholders, "private message")
        ));
    }
    if !changes.unkept.is_empty() {
        report.lost(format!(
            "the newest texts of {}, which no key here decrypts: {}. Only the old folders have them, so keep those",
            counted(changes.unkept.len(), "private message"),
            listed(&changes.unkept)
        ));
    }
    if changes.is_inbox_full {
        report.lost(
            "conversations, for which sites have no room. Their messages are in their forums".to_owned(),
        );
    }
    if !changes.locked.is_empty() {
        report.lost(format!(
            "the passwords of {}, if they had any. These forums are closed until their owners set new ones. `hubctl forum owner` \
             names an owner, and `recover --open FORUM` removes the password",
            listed(&changes.locked)
        ));
    }
    if changes.closed + changes.erased > 0 {
        report.note(format!(
            "{} and {} were deleted since then, and stay out",
            counted(changes.closed, "forum"),
            counted(changes.erased, "account")
        ));
    }
}
