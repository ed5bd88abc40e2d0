//! How a failure of the database is told.

use rusqlite::{
    Error, ErrorCode,
    ffi::{SQLITE_IOERR_READ, SQLITE_IOERR_SHMSIZE, SQLITE_IOERR_SHORT_READ},
};

use crate::{BackendError, DISK_FULL};

/// Nothing was changed, because there is no room on the disk.
pub const NO_ROOM: BackendError = BackendError::Unavailable(DISK_FULL);

/// A disk that is full has room again some time. Any other failure of SQLite is the disk's or ours: the process must not go on. Told apart
/// is damage: a file of which SQLite makes no sense, a part of it that the disk does not give back, a value that nobody has written.
pub fn failed(error: Error) -> BackendError {
    let why = format!("database: {error}");
    match (error.sqlite_error_code(), error.sqlite_extended_error_code()) {
        // The second is how a full disk shows itself to whoever opens the database.
        (Some(ErrorCode::DiskFull), _) | (_, Some(SQLITE_IOERR_SHMSIZE)) => NO_ROOM,
        (Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase), _)
        | (_, Some(SQLITE_IOERR_READ | SQLITE_IOERR_SHORT_READ)) => BackendError::Damaged(why),
        _ if is_no_value(&error) => BackendError::Damaged(why),
        _ => BackendError::Fatal(why),
    }
}

/// Whether what was read can be no value of its column. All of them were written by us.
fn is_no_value(error: &Error) -> bool {
    matches!(
        error,
        Error::FromSqlConversionFailure(..) | Error::IntegralValueOutOfRange(..) | Error::Utf8Error(..)
    )
}
