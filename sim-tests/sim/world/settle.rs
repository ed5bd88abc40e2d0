//! The end of every run: faults stop, and within bounded simulated time everybody is served and all copies are equal.
//!
//! Also the looks at peers' databases in between.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    time::Duration,
};

use loop_proto::ids::ForumKey;
use rusqlite::{
    Connection, OpenFlags, OptionalExtension,
    types::{Value, ValueRef},
};

use super::{Failure, World, copies::Held, ledger::Gap, operator::Order};
use crate::{
    invariants::{Copy, Moved, Told, Users},
    replica::Row,
};

/// How long visitors may take to come to an end once everything has healed. A peer that was cut off for long waits up to
/// 10 s before it dials again, a visitor up to 8 s for each answer.
const SERVED_WITHIN: Duration = Duration::from_secs(60);
/// And the replicas to have everything, with nobody on the way: an invitation that stands still is closed after up to
/// ten times its patience of 10 s, if its target was writing what it was sent.
const CONVERGED_WITHIN: Duration = Duration::from_secs(120);
/// Beyond that, copies that are none to be found out: their peers are asked three times for a minute, two copies at a time.
const FOUND_OUT_WITHIN: Duration = Duration::from_secs(300);
/// And forums in which there is nothing to be gone, once they may be closed.
const GONE_WITHIN: Duration = Duration::from_secs(60);
/// Where they stay for longer, they are not waited for.
const LONGEST_ABANDONED: Duration = Duration::from_secs(3600);
/// And operators to be told how it is.
const TOLD_WITHIN: Duration = Duration::from_secs(20);
/// And to be compared by the hubs themselves.
const VERIFIED_WITHIN: Duration = Duration::from_secs(30);
/// In the place of a forum's id: the stream of users, which every peer follows.
const DIRECTORY: u32 = 0;

impl World {
    /// Heals, and fails unless everybody is served and what was promised is kept, in time.
    pub fn settle(&mut self) -> Result<(), Failure> {
        self.heal();
        self.oracle.close();
        let patience = self.shape.pace.patience;
        let (served_within, converged_within) = (SERVED_WITHIN * patience, CONVERGED_WITHIN * patience);
        let served_within = served_within + self.found_out_within();
        let until = self.elapsed() + served_within;
        while !self.step()? {
            if self.elapsed() >= until {
                let open = self.ledger.open_tasks();
                let why = format!(
                    "somebody is not served {served_within:?} after everything healed; open tasks {open:?}"
                );
                return Err(Failure(why));
            }
        }
        let converged_within = converged_within + self.found_out_within();
        self.run_until("every replica has everything", converged_within, |world| world.converged())?;
        self.run_until("every forum in which there is nothing is gone", self.closed_within(), |world| {
            world.has_no_abandoned_forum()
        })?;
        self.verify()?;
        // Forums may have gone on moving while the operator asked.
        self.run_until("every replica has everything again", converged_within, |world| world.converged())?;
        self.ask_for_live_copies()?;
        let copies = self.copies(true).map_err(Failure)?;
        let mut by_forum: BTreeMap<usize, Vec<Copy>> = BTreeMap::new();
        for copy in copies {
            if copy.number < self.forums.len() {
                by_forum.entry(copy.number).or_default().push(copy);
            } else {
                // The oracle has no commits of a whisperer's forum.
                self.invariants.each(|invariant| invariant.on_copy(&copy));
            }
        }
        self.count_moved();
        let commits = self.oracle.commits();
        self.invariants.each(|invariant| invariant.at_end(&commits, &by_forum));
        for users in self.all_users().map_err(Failure)? {
            self.invariants.each(|invariant| invariant.on_users(&users));
        }
        self.look_for_leaks()?;
        self.check()?;
        self.only_liars_are_found_out()
    }

    /// An honest peer lags, falls and comes back, and is never suspended for what it sends. Looked at last: where its copy is wrong by a bug,
    /// the rule about copies says so first.
    fn only_liars_are_found_out(&self) -> Result<(), Failure> {
        let found_out = self.logged.lock().found_out.clone();
        let is_honest = |id: &u32| {
            self.peer_of(*id)
                .is_some_and(|peer| !self.peers[peer].tamper.lied() && !self.rotten.contains(&peer))
        };
        match found_out.into_iter().find(is_honest) {
            Some(peer) => Err(Failure(format!("only liars are found out: peer {peer} was"))),
            None => Ok(()),
        }
    }

    /// How long forums in which there is nothing may stay, and what is left of them.
    fn closed_within(&self) -> Duration {
        Duration::from_millis(self.tuning.lock().empty_forum_age_ms) + GONE_WITHIN * self.shape.pace.patience
    }

    /// Whether each forum in which there is nothing is closed, where that does not take longer than a run, and no peer that is
    /// there has anything of one that is closed. Only a peer that has claimed a copy which it never got keeps its old rows.
    fn has_no_abandoned_forum(&self) -> Result<(), String> {
        let empty = self.ledger.empty();
        if !empty.is_empty() && self.closed_within() < LONGEST_ABANDONED {
            return Err(format!("there is nothing in forums {empty:?}"));
        }
        for peer in self.peers_in() {
            let Some(held) = self.disk_of(peer)?.filter(|_| !self.peers[peer].tamper.faked()) else {
                continue;
            };
            if let Some(forum) =
                self.ledger.closed().into_iter().find(|forum| held.forums.contains_key(forum))
            {
                return Err(format!("{} has rows of forum {forum}", self.peers[peer].machine.name));
            }
        }
        Ok(())
    }

    /// How long hubs may take to find out that copies are none of which it was said that they had come.
    fn found_out_within(&self) -> Duration {
        let any = self.peers.iter().any(|peer| peer.tamper.faked());
        if any { FOUND_OUT_WITHIN } else { Duration::ZERO }
    }

    /// The operator asks which copies are live, and is told what is so. What changes meanwhile hubs tell a moment later.
    fn ask_for_live_copies(&mut self) -> Result<(), Failure> {
        let until = self.elapsed() + TOLD_WITHIN * self.shape.pace.patience;
        loop {
            let told = self.desk.take_told().map(|told| Told { seen: self.all_live_copies(), ..told });
            match told {
                Some(told) if told.first_untruth().is_none() || self.elapsed() >= until => {
                    self.invariants.each(|invariant| invariant.on_told(&told));
                    return self.check();
                }
                None if self.elapsed() >= until => {
                    return Err(Failure(format!("no hub told of live copies within {TOLD_WITHIN:?}")));
                }
                _ if self.desk.is_idle() => self.desk.order(Order::LiveCopies),
                _ => {}
            }
            self.run_for(Duration::from_millis(200))?;
        }
    }

    fn all_live_copies(&self) -> BTreeMap<u32, BTreeSet<u32>> {
        let forums = self.ledger.assignments().into_keys();
        forums.map(|forum| (forum, self.live_copies(forum).into_iter().collect())).collect()
    }

    /// Tells what was moved between peers, if nothing else happened than that they came and went.
    fn count_moved(&self) {
        let commits = self.oracle.commits();
        let moved = Moved {
            bytes: self.meter.relayed(),
            forums: self.forums.len() as u64,
            messages: commits.len() as u64,
            text_bytes: commits.iter().map(|commit| commit.text.len() as u64).sum(),
            changes: self.changes(),
        };
        self.trace.tell("volunteer", &format!("{moved:?}"));
        if self.only_volunteers_moved() {
            self.invariants.each(|invariant| invariant.on_moved(&moved));
        }
    }

    /// The operator has each forum's replicas compared, and they are equal: also where copies had to be found out first that
    /// are none, whose peers cannot answer.
    fn verify(&mut self) -> Result<(), Failure> {
        let within = VERIFIED_WITHIN * self.shape.pace.patience + self.found_out_within();
        for forum in self.ledger.assignments().into_keys() {
            self.run_until("found equal", within, |world| {
                match world.desk.take_equal(forum) {
                    true => return Ok(()),
                    false if world.desk.is_idle() => world.desk.order(Order::Verify(forum)),
                    false => {}
                }
                Err(format!("the replicas of forum {forum}"))
            })?;
        }
        Ok(())
    }

    /// Whether nothing is open and every serving replica has all of its forum on disk.
    fn converged(&mut self) -> Result<(), String> {
        let open = self.ledger.open_tasks();
        if !open.is_empty() {
            return Err(format!("tasks {open:?} are open"));
        }
        if self.is_replacing() {
            return Err("a hub's place is still empty".into());
        }
        // Whoever is out keeps its place for as long as the hubs wait for it; nothing is known of what it will have.
        let here: BTreeMap<u32, usize> =
            self.peers_in().into_iter().filter_map(|peer| Some((self.peer_id(peer)?, peer))).collect();
        for (forum, assignment) in self.ledger.assignments() {
            let mut moving = assignment.joining.iter().map(|j| &j.peer_id).chain(&assignment.draining);
            if moving.any(|id| here.contains_key(id)) {
                return Err(format!("forum {forum} is on its way: {assignment:?}"));
            }
            let newest = self.ledger.newest_of(forum, u64::MAX);
            let serving: Vec<(u32, usize)> =
                assignment.replicas.iter().filter_map(|id| Some((*id, *here.get(id)?))).collect();
            if serving.is_empty() {
                return Err(format!("nobody who is there serves forum {forum}: {assignment:?}"));
            }
            for (id, peer) in serving {
                let cursor = match self.open(peer)? {
                    Some(db) => cursor(&db).map_err(|error| error.to_string())?,
                    None => 0,
                };
                if cursor < newest {
                    return Err(format!("peer {id} has {cursor} of forum {forum}, which is at {newest}"));
                }
            }
        }
        Ok(())
    }

    /// Whether a peer has on disk what the forums it serves were at by record `due`.
    pub(super) fn has_all_of(&mut self, peer: usize, due: u64) -> Result<(), String> {
        let Some(id) = self.peer_id(peer) else { return Err("it has not joined".into()) };
        let cursor = match self.open(peer)? {
            Some(db) => cursor(&db).map_err(|error| error.to_string())?,
            None => 0,
        };
        for (forum, assignment) in self.ledger.assignments() {
            let newest = self.ledger.newest_of(forum, due);
            if assignment.replicas.contains(&id) && cursor < newest {
                return Err(format!("it has {cursor} of forum {forum}, which was at {newest}"));
            }
        }
        Ok(())
    }

    /// The number among the run's forums of one that a hub has opened.
    pub(super) fn forum_number(&self, forum: u32) -> Option<usize> {
        (0..self.peers.len()).find_map(|peer| {
            let db = self.open(peer).ok()??;
            let sql = "SELECT passcode FROM tbl_layer WHERE int_layer_id = ?1";
            let key: String = db.query_row(sql, [forum], |row| row.get(0)).optional().ok()??;
            self.forums.iter().position(|name| ForumKey::of_name(name.as_bytes()).to_hex() == key)
        })
    }

    /// Looks at every copy there is and holds it against the others.
    pub(super) fn look_at_copies(&mut self) -> Result<(), Failure> {
        let copies = self.copies(false).map_err(Failure)?;
        // A copy equals the log again once it has passed the records that a scrub has redacted.
        let scrubbed = self.ledger.scrubbed_through();
        for copy in copies.iter().filter(|copy| !self.expects_gaps && copy.cursor >= scrubbed) {
            self.invariants.each(|invariant| invariant.on_copy(copy));
        }
        self.look_at_disks().map_err(Failure)?;
        self.note_live_forums();
        Ok(())
    }

    /// What a peer has on its disk; `None`: no database.
    pub(super) fn disk_of(&self, peer: usize) -> Result<Option<Held>, String> {
        let Some(db) = self.open(peer)? else { return Ok(None) };
        held(&db).map_err(|error| format!("the database of {}: {error}", self.peers[peer].machine.name))
    }

    fn open(&self, peer: usize) -> Result<Option<Connection>, String> {
        let path = self.peers[peer].folder.join("loop.sqlite3");
        if !path.exists() {
            return Ok(None);
        }
        let db = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_WRITE);
        db.map(Some).map_err(|error| error.to_string())
    }

    /// The copies of replicas that serve, as of what each peer has on disk; with `all`, of the present replicas only.
    fn copies(&self, all: bool) -> Result<Vec<Copy>, String> {
        let mut copies = Vec::new();
        let now = self.ledger.assignments();
        let looked_at = if all { self.peers_in() } else { (0..self.peers.len()).collect() };
        for peer in looked_at {
            let (Some(id), Some(db)) = (self.peer_id(peer), self.open(peer)?) else { continue };
            // Of one of which it was said that it had a copy that it has not, nothing can be asked.
            if !all && self.peers[peer].tamper.faked() {
                continue;
            }
            let gaps = if all { Some(Vec::new()) } else { self.gaps_of(peer) };
            let Some(gaps) = gaps else { continue };
            let found =
                self.copies_of(id, &db, &gaps).map_err(|error| format!("peer {id}'s database: {error}"))?;
            copies.extend(found.into_iter().filter(|copy| {
                !all || now.get(&copy.forum).is_some_and(|assignment| assignment.replicas.contains(&id))
            }));
        }
        Ok(copies)
    }

    /// The users that each peer knows, of those that have applied all records about them.
    fn all_users(&self) -> Result<Vec<Users>, String> {
        let newest = self.ledger.newest_of(DIRECTORY, u64::MAX);
        let mut all = Vec::new();
        for peer in self.peers_in() {
            let (Some(id), Some(db)) = (self.peer_id(peer), self.open(peer)?) else { continue };
            let rows = users(&db, newest).map_err(|error| format!("peer {id}'s database: {error}"))?;
            all.extend(rows.map(|rows| Users { peer: id, rows }));
        }
        Ok(all)
    }

    /// What a peer never got of the log. `None`: it has only just started over, and the hubs may not know yet.
    fn gaps_of(&self, peer: usize) -> Option<Vec<Gap>> {
        if self.starts_over(peer) {
            return None;
        }
        let (logged, own) = (self.logged.lock(), &self.peers[peer].machine.name);
        Some(logged.started_over.iter().filter(|(name, _)| name == own).map(|(_, gap)| *gap).collect())
    }

    /// Whether a peer has only just started over.
    pub(super) fn starts_over(&self, peer: usize) -> bool {
        self.peers[peer].folder.join("started-over").exists()
    }

    fn copies_of(&self, peer: u32, db: &Connection, gaps: &[Gap]) -> rusqlite::Result<Vec<Copy>> {
        // One transaction: cursor and rows are of one moment.
        let db = db.unchecked_transaction()?;
        let Some(cursor) = cursor(&db).optional()? else { return Ok(Vec::new()) };
        let mut copies = Vec::new();
        let private_forums = self.private_forums.lock();
        for (number, name) in self.forums.iter().chain(private_forums.iter()).enumerate() {
            let key = ForumKey::of_name(name.as_bytes()).to_hex();
            // One that was closed and opened anew may be here twice, until what is left of the first is deleted.
            let mut found = db.prepare("SELECT int_layer_id FROM tbl_layer WHERE passcode = ?1")?;
            let found = found.query_map([key], |row| row.get(0))?.collect::<rusqlite::Result<Vec<u32>>>()?;
            let is_whole = |forum: &u32| self.ledger.has_whole(*forum, cursor, peer, gaps);
            let Some(forum) = found.into_iter().find(is_whole) else { continue };
            let newest = self.ledger.newest_of(forum, cursor);
            let (rows, columns) = (rows(&db, forum)?, columns(&db, forum)?);
            copies.push(Copy { forum, number, peer, cursor, newest, rows, columns });
        }
        Ok(copies)
    }
}

fn cursor(db: &Connection) -> rusqlite::Result<u64> {
    db.query_row("SELECT value FROM meta WHERE name = 'cursor'", [], |row| {
        Ok(u64::try_from(row.get::<_, i64>(0)?).unwrap_or(0))
    })
}

/// What a database holds; `None`: it is only just being made.
fn held(db: &Connection) -> rusqlite::Result<Option<Held>> {
    // One transaction: cursor and rows are of one moment.
    let db = db.unchecked_transaction()?;
    let Some(cursor) = cursor(&db).optional()? else { return Ok(None) };
    let mut held = Held { cursor, ..Held::default() };
    let mut forums = db.prepare("SELECT int_layer_id FROM tbl_layer")?;
    for forum in forums.query_map([], |row| row.get(0))? {
        held.forums.insert(forum?, BTreeSet::new());
    }
    let mut rows = db.prepare("SELECT int_layer_id, int_ssshout_id FROM tbl_ssshout")?;
    for row in rows.query_map([], |row| Ok((row.get(0)?, row.get::<_, u32>(1)?)))? {
        let (forum, message) = row?;
        held.forums.entry(forum).or_default().insert(message.into());
    }
    drop((forums, rows));
    Ok(Some(held))
}

/// All users, with all columns; `None`: what was said of them up to the record `newest` is not all here.
fn users(db: &Connection, newest: u64) -> rusqlite::Result<Option<Vec<String>>> {
    // One transaction: cursor and rows are of one moment.
    let db = db.unchecked_transaction()?;
    if cursor(&db).optional()?.is_none_or(|cursor| cursor < newest) {
        return Ok(None);
    }
    let mut statement = db.prepare("SELECT * FROM tbl_user ORDER BY int_user_id")?;
    let columns = statement.column_count();
    let rows = statement.query_map([], |row| {
        let values: rusqlite::Result<Vec<Value>> = (0..columns).map(|column| row.get(column)).collect();
        Ok(format!("{:?}", values?))
    })?;
    rows.collect::<rusqlite::Result<_>>().map(Some)
}

/// A hash of all that the tables have of a forum, whatever columns there are.
fn columns(db: &Connection, forum: u32) -> rusqlite::Result<u64> {
    let mut hasher = DefaultHasher::new();
    let tables = [
        ("tbl_layer", "int_layer_id"),
        ("tbl_layer_subscription", "int_user_id"),
        ("tbl_ssshout", "int_ssshout_id"),
    ];
    for (table, key) in tables {
        let mut statement =
            db.prepare(&format!("SELECT * FROM {table} WHERE int_layer_id = ?1 ORDER BY {key}"))?;
        let columns = statement.column_count();
        let mut rows = statement.query([forum])?;
        while let Some(row) = rows.next()? {
            for column in 0..columns {
                match row.get_ref(column)? {
                    ValueRef::Null => None::<i64>.hash(&mut hasher),
                    ValueRef::Integer(number) => Some(number).hash(&mut hasher),
                    ValueRef::Real(number) => number.to_bits().hash(&mut hasher),
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.hash(&mut hasher),
                }
            }
        }
    }
    Ok(hasher.finish())
}

fn rows(db: &Connection, forum: u32) -> rusqlite::Result<Vec<Row>> {
    let mut statement = db.prepare(
        "SELECT int_ssshout_id, var_shouted, enm_active, enm_status FROM tbl_ssshout WHERE int_layer_id = ?1 \
         ORDER BY int_ssshout_id",
    )?;
    let rows = statement.query_map([forum], |row| {
        Ok(Row {
            id: row.get::<_, u32>(0)?.into(),
            text: row.get(1)?,
            active: row.get::<_, String>(2)? == "true",
            is_final: row.get::<_, String>(3)? == "final",
        })
    })?;
    rows.collect()
}
