//! Reads the files of an import into scratch databases, so that a refused dump changes nothing.

use std::{
    cell::Cell,
    collections::BTreeSet,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    rc::Rc,
    sync::Arc,
};

use loop_proto::ids::ForumId;
use parking_lot::Mutex;

use super::{
    super::{
        EmbeddedBackend,
        store::{Change, Scratch},
    },
    digest::digest,
    dump::{
        Collector, DumpFile, FileError, FileNotes, ImportOptions, RowSink, Schema, Text, open_text, read_sql,
        read_tab, survey,
    },
    format::Table,
    install::{ANOTHERS, NO_FORUM, Watcher, check_end, refused},
    lexer::Stop,
    reader::{Content, Reader},
};
use crate::{BackendError, InstallError, Scope};

/// Progress is reported after so many rows.
const REPORT_ROWS: u64 = 256;

const UNMARKED_END: &str = "the file does not mark its end, as with --compact, so a cut between two statements cannot be \
                            detected: compare the numbers of messages with the server's";

/// An error, and the file or folder that it is about.
pub struct FileFailure {
    pub file: PathBuf,
    pub error: InstallError,
}

impl From<FileError> for FileFailure {
    fn from((file, error): FileError) -> Self {
        let error = match error.kind() {
            io::ErrorKind::InvalidData => refused(error.to_string()),
            _ => BackendError::Fatal(format!("cannot read {}: {error}", file.display())).into(),
        };
        Self { file, error }
    }
}

/// Files whose rows belong together.
pub struct Batch<'a> {
    /// Its only file, or the folder of its files.
    pub name: &'a Path,
    pub files: Vec<&'a DumpFile>,
    /// Whether the import has no other batch, so that this one must have forums.
    is_only: bool,
}

/// The rows of a batch.
pub struct Staged {
    pub rows: Arc<Mutex<Scratch>>,
    /// How many there are.
    pub count: u64,
    /// Its forums, ascending.
    pub forums: Vec<u32>,
    /// Those with a message whose id is another forum's here.
    pub clashing: BTreeSet<u32>,
    /// How many messages are in no forum.
    pub strays: u64,
    /// What there is to say about each file of a dump. A checkpoint has none.
    pub notes: Vec<(PathBuf, FileNotes)>,
}

/// Groups files into batches, and returns the definitions of tables from files without rows.
///
/// Each file is a batch, unless one has rows without their forums: then the dump is split, as into a file per table.
pub fn plan<'a>(from: &'a Path, files: &'a [DumpFile], options: &ImportOptions) -> (Vec<Batch<'a>>, Schema) {
    let alone = |file: &'a DumpFile| Batch { name: &file.name, files: vec![file], is_only: files.len() == 1 };
    let (mut batches, mut dumps, mut schema, mut is_split) =
        (Vec::new(), Vec::new(), Schema::default(), false);
    for file in files {
        // A single file may be a pipe, which can be read only once. Errors are reported when the file is staged.
        let text = (files.len() > 1).then(|| open(file, options, &Rc::default()).ok()).flatten();
        let Some(text) = text.filter(|text| !text.is_checkpoint()) else {
            batches.push(alone(file));
            continue;
        };
        let mut defined = schema.clone();
        let tables = match file.table {
            Some(table) => BTreeSet::from([table]),
            None => survey(text.bytes, options, &mut defined),
        };
        if tables.is_empty() {
            schema = defined;
        }
        is_split |= !tables.is_empty() && !tables.contains(&Table::Forum);
        dumps.push(file);
    }
    if is_split {
        batches.push(Batch { name: from, files: dumps, is_only: batches.is_empty() });
    } else {
        batches.extend(dumps.into_iter().map(alone));
        batches.sort_by_key(|batch| batch.name);
    }
    (batches, schema)
}

impl EmbeddedBackend {
    /// Reads a batch to its end.
    pub(super) fn stage(
        &self,
        batch: &Batch<'_>,
        mut schema: Schema,
        options: &ImportOptions,
        watcher: &Watcher<'_>,
    ) -> Result<Staged, FileFailure> {
        let failed = |error| FileFailure { file: batch.name.to_owned(), error };
        let read = Rc::default();
        let mut first = Some(open(batch.files[0], options, &read)?);
        if let Some(text) = first.take_if(|text| text.is_checkpoint()) {
            return self.stage_checkpoint(text, watcher).map_err(failed);
        }
        let rows = self.new_scratch().map_err(|error| failed(error.into()))?;
        let indexes = rows.defer_indexes().map_err(|error| failed(error.into()))?;
        let mut sink =
            Sink { backend: self, rows, count: 0, clashing: BTreeSet::new(), watcher, read: &read };
        let mut notes = Vec::new();
        for file in &batch.files {
            let text = first.take().map_or_else(|| open(file, options, &read), Ok)?;
            let collector = Collector::new(options, &mut schema, &mut sink, text.converted_from);
            let noted = match file.table {
                Some(table) => read_tab(text.bytes, table, collector),
                None => read_sql(text.bytes, collector),
            };
            let noted = noted.map_err(|error| FileFailure { file: file.name.clone(), error })?;
            notes.push((file.name.clone(), noted));
        }
        check_completeness(batch, &mut notes)?;
        sink.rows.build_indexes(indexes).map_err(|error| failed(error.into()))?;
        sink.finish(notes, batch.is_only).map_err(failed)
    }

    /// Reads a file of ours as strictly as one from a peer. It must be what it says of itself.
    fn stage_checkpoint(&self, text: Text, watcher: &Watcher<'_>) -> Result<Staged, InstallError> {
        let mut reader = Reader::new(text.bytes, Content::Forum(None));
        let (rows, count) = self.read_rows(&mut reader, watcher, &mut |reader, message| {
            if self.is_anothers(message)? {
                reader.refuse(ANOTHERS)?;
            }
            Ok(())
        })?;
        let forum = reader.forum().and_then(ForumId::new).ok_or_else(|| refused(NO_FORUM))?;
        if reader.marks().begin.is_none_or(|(named, _)| named != forum.get()) {
            return Err(refused("the file is of another forum than its first line says"));
        }
        check_end(&reader, &digest::<BackendError>(&rows, Scope::Forum(forum), || Ok(()))?)?;
        let (rows, forums) = (Arc::new(Mutex::new(rows)), vec![forum.get()]);
        Ok(Staged { rows, count, forums, clashing: BTreeSet::new(), strays: 0, notes: Vec::new() })
    }
}

/// Refuses a dump that may be cut off and lacks a table. Warns if only one of the two is the case.
fn check_completeness(batch: &Batch<'_>, notes: &mut [(PathBuf, FileNotes)]) -> Result<(), FileFailure> {
    let has = |table: &Table| notes.iter().any(|(_, notes)| notes.tables.contains(table));
    let (present, missing): (Vec<_>, Vec<_>) =
        [Table::Forum, Table::Message, Table::User].into_iter().partition(has);
    let missing = missing.into_iter().map(Table::name).collect::<Vec<_>>().join(" or ");
    for (file, notes) in notes.iter_mut() {
        let has_rows = !notes.tables.is_empty();
        let is_whole_import = batch.is_only && batch.files.len() == 1;
        let Some(line) = notes.unmarked_end.filter(|_| has_rows || is_whole_import) else { continue };
        if !missing.is_empty() {
            let reason = format!(
                "the dump has no rows of {missing}, and does not mark its end: it is cut off, or it was made with \
                 --compact. Make it again without that option"
            );
            return Err(FileFailure { file: file.clone(), error: InstallError::Refused { line, reason } });
        }
        notes.warnings.insert(UNMARKED_END.to_owned());
    }
    if let Some((_, notes)) = notes.last_mut().filter(|_| !present.is_empty() && !missing.is_empty()) {
        notes.warnings.insert(format!("the dump has no rows of {missing}: check that it has all tables"));
    }
    Ok(())
}

/// Opens a file, and adds the bytes that are read from the disk to `read`.
fn open(file: &DumpFile, options: &ImportOptions, read: &Rc<Cell<u64>>) -> Result<Text, FileFailure> {
    let source = File::open(&file.path).map_err(|error| (file.name.clone(), error))?;
    open_text(Counted { source, read: Rc::clone(read) }, options.encoding)
        .map_err(|error| FileFailure { file: file.name.clone(), error: Stop::of(error, 1).into() })
}

struct Counted {
    source: File,
    read: Rc<Cell<u64>>,
}

impl Read for Counted {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.source.read(buffer).inspect(|bytes| self.read.update(|read| read + *bytes as u64))
    }
}

struct Sink<'a> {
    backend: &'a EmbeddedBackend,
    rows: Scratch,
    count: u64,
    clashing: BTreeSet<u32>,
    watcher: &'a Watcher<'a>,
    read: &'a Cell<u64>,
}

impl Sink<'_> {
    fn finish(self, notes: Vec<(PathBuf, FileNotes)>, needs_rows: bool) -> Result<Staged, InstallError> {
        let Self { rows, count, clashing, .. } = self;
        let (forums, strays) = (rows.forum_ids()?, rows.stray_messages()?);
        let is_explained = strays > 0 || notes.iter().any(|(_, notes)| !notes.left_out.is_empty());
        if needs_rows && forums.is_empty() && !is_explained {
            return Err(refused(format!("{NO_FORUM}: dump AtomJump's database, and without --no-data")));
        }
        Ok(Staged { rows: Arc::new(Mutex::new(rows)), count, forums, clashing, strays, notes })
    }
}

impl RowSink for Sink<'_> {
    type Error = InstallError;

    fn add(&mut self, row: &Change) -> Result<bool, InstallError> {
        self.count += 1;
        if self.count.is_multiple_of(REPORT_ROWS) {
            self.watcher.tell(false, self.read.get(), self.watcher.bytes);
        }
        if let Change::Message(message) = row
            && !self.clashing.contains(&message.forum_id)
            && self.backend.is_anothers(message)?
        {
            self.clashing.insert(message.forum_id);
        }
        Ok(self.rows.add(row)?)
    }
}
