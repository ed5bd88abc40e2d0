//! Writes the files of people and sessions. Each visitor has entries in both, so these pass through memory one page at a time: a hub
//! makes its daily backup within its own memory budget.

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Seek, Write},
    path::Path,
};

use loop_admin::{Admin, AdminError};
use loop_proto::{
    import_file::{ImportReader, ImportWriter, PEOPLE},
    v1::{self, import_part::Kind as Part},
};

use super::steps::{create, patiently, unwritable};
use crate::{folder::SESSIONS, import::batch::Batch};

/// The table of sites. It waits in a file without a name, because it is read before the accounts and written after them.
pub(super) struct SavedSites {
    file: File,
}

impl SavedSites {
    pub async fn fetch(admin: &Admin, dir: &Path) -> Result<Self, AdminError> {
        let cannot_write = |error: io::Error| unwritable(dir, &error);
        let file = tempfile::tempfile_in(dir).map_err(cannot_write)?;
        let mut parts = ImportWriter::new(BufWriter::new(&file)).map_err(cannot_write)?;
        let mut after = None;
        loop {
            let page = patiently(async || admin.site_entries_after(after.clone()).await).await?;
            after = page.entries.last().cloned();
            if after.is_none() {
                break;
            }
            add(&mut parts, Part::Sites(page)).map_err(cannot_write)?;
        }
        parts.end().map(drop).map_err(cannot_write)?;
        Ok(Self { file })
    }
}

/// Writes what only hubs know of people, as the pieces by which they get it back.
pub(super) fn write_people(
    dir: &Path,
    accounts: Vec<v1::AccountInfo>,
    forums: &[v1::ForumInfo],
    mut sites: SavedSites,
) -> io::Result<()> {
    let mut parts = ImportWriter::new(BufWriter::new(create(&dir.join(PEOPLE))?))?;
    for account in accounts {
        let v1::AccountInfo { user_id, email, password_hash, confirmed, name, opened_at_ms, .. } = account;
        let account = v1::ImportAccount { user_id, email, password_hash, confirmed, name, opened_at_ms };
        add(&mut parts, Part::Account(account))?;
    }
    for forum in forums {
        let Some(people) = forum.people.as_ref().filter(|people| people.owner > 0 || people.has_password)
        else {
            continue;
        };
        let password_hash = people.has_password.then(|| people.password_hash.clone());
        let row = Some(v1::ForumStored { password_hash, ..Default::default() });
        add(&mut parts, Part::Forum(v1::ImportForum { key: forum.key.clone(), row }))?;
        if people.owner > 0 {
            add(&mut parts, Part::Owner(people.owner))?;
        }
    }

    sites.file.rewind()?;
    let mut pages = ImportReader::new(BufReader::new(sites.file))?;
    while let Some(page) = pages.next_kind()? {
        add(&mut parts, page)?;
    }
    parts.end().map(drop)
}

/// Writes the sessions, and returns their number.
pub(super) async fn save_sessions(admin: &Admin, dir: &Path) -> Result<usize, AdminError> {
    let cannot_write = |error: io::Error| unwritable(dir, &error);
    let file = create(&dir.join(SESSIONS)).map_err(cannot_write)?;
    let mut parts = ImportWriter::new(BufWriter::new(file)).map_err(cannot_write)?;
    let mut count = 0;
    let mut portion = 0;
    loop {
        let page = patiently(async || admin.sessions_from(portion).await).await?;
        count += page.sessions.len();
        let mut batch = Batch::default();
        let full = Vec::from_iter(page.sessions.into_iter().filter_map(|session| batch.add(session)));
        for sessions in full.into_iter().chain(batch.take()) {
            add(&mut parts, Part::Visitors(v1::StoreSessions { sessions })).map_err(cannot_write)?;
        }
        portion = page.next_portion;
        if portion == 0 {
            break;
        }
    }
    parts.end().map_err(cannot_write)?;
    Ok(count)
}

/// Returns the bytes of the file of tombstones.
pub(super) fn tombstones_file(pages: Vec<v1::TombstonePage>) -> io::Result<Vec<u8>> {
    let mut parts = ImportWriter::new(Vec::new())?;
    pages.into_iter().try_for_each(|page| add(&mut parts, Part::Tombstones(page)))?;
    parts.end()
}

fn add(parts: &mut ImportWriter<impl Write>, part: Part) -> io::Result<()> {
    parts.part(&v1::ImportPart { kind: Some(part) }).map(drop)
}
