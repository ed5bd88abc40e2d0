//! Remembers which MySQL databases have rows of this peer, because deletions reach only the one that it runs with.
//!
//! Each has an empty file in the data folder, which a volunteer who has dropped the database can delete.

use std::{fs::File, io, path::Path};

use loop_net::private_file;
use mysql_async::prelude::Queryable;

use super::{
    answered,
    database::{Database, Trouble},
    tables::Tables,
};
use crate::php_place::DatabaseUrl;

const PREFIX: &str = "mysql-tables-";

fn file_of(database: &DatabaseUrl) -> String {
    format!("{PREFIX}{}", database.place.replace([' ', '/', ':'], "-"))
}

/// Notes durably that rows go into this database.
pub(crate) fn note_filled(dir: &Path, database: &DatabaseUrl) -> io::Result<()> {
    File::create(dir.join(file_of(database)))?;
    File::open(dir)?.sync_all()
}

/// Asks a database whether it has a peer's rows, and notes the answer in the data folder `dir`.
pub async fn note_whether_filled(dir: &Path, database: &Database) -> Result<(), Trouble> {
    let mut conn = database.take().await?;
    let has_rows = "SELECT 1 FROM tbl_layer UNION ALL SELECT 1 FROM loop_peer WHERE int_cursor > 0 LIMIT 1";
    let is_filled =
        Tables::look(&mut conn).await?.has_cursor && conn.query_first::<u8, _>(has_rows).await?.is_some();
    let forget = |name: &str| private_file::remove(&dir.join(name)).map(drop);
    let noted = match is_filled {
        true => note_filled(dir, &database.url),
        false => forget(&file_of(&database.url)).and_then(|()| forget(answered::FILE)),
    };
    noted.map_err(|error| Trouble(format!("data folder {}: {error}", dir.display())))
}

/// Whether a file of the data folder stands for other tables than those that follow the log.
pub(crate) fn is_of_other_tables(name: &str, following: Option<&DatabaseUrl>) -> bool {
    match following {
        Some(database) => name.starts_with(PREFIX) && name != file_of(database),
        // Up to release 0.2.0, only its answers show that a peer has had a PHP.
        None => name.starts_with(PREFIX) || name == answered::FILE,
    }
}
