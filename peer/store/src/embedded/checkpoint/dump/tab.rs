//! Reads the tab-separated rows that `mariadb-dump --tab` writes to a table's `.txt` file.

use std::io::{BufReader, Read};

use super::{
    super::{
        format::{ROW_BYTES_MAX, Table},
        lexer::Stop,
        values::Value,
    },
    literals::COLUMNS_MAX,
    rows::{Collector, FileNotes, RowSink},
};

/// Reads one file into `collector`. The names of the columns come from the table's `.sql` file.
pub fn read_tab<S: RowSink>(
    text: impl Read,
    table: Table,
    mut collector: Collector<'_, S>,
) -> Result<FileNotes, S::Error> {
    let columns = match collector.schema.definitions.get(&table).map(|table| table.columns.clone()) {
        // Another application's table.
        Some(None) => return Ok(collector.notes),
        columns => columns.flatten(),
    };
    if let Some(columns) = &columns {
        collector.note_unknown(table, columns);
    }
    let mut reader = TabReader { bytes: BufReader::new(text).bytes(), line: 1 };
    while let Some(row) = reader.row()? {
        if row.len() == 1 {
            let reason = "a row without tabs: make the dump without --fields-… and --lines-… options";
            return Err(Stop::Refused { line: reader.line - 1, reason: reason.into() }.into());
        }
        collector.add(table, columns.as_ref(), row, reader.line - 1)?;
    }
    Ok(collector.notes)
}

struct TabReader<R> {
    bytes: std::io::Bytes<BufReader<R>>,
    line: u64,
}

impl<R: Read> TabReader<R> {
    fn byte(&mut self) -> Result<Option<u8>, Stop> {
        let byte = self.bytes.next().transpose().map_err(|error| Stop::of(error, self.line))?;
        self.line += u64::from(byte == Some(b'\n'));
        Ok(byte)
    }

    fn row(&mut self) -> Result<Option<Vec<Option<Value>>>, Stop> {
        let (mut row, mut field, mut is_null) = (Vec::new(), Vec::new(), false);
        for read in 0..ROW_BYTES_MAX {
            match self.byte()? {
                None if read == 0 => return Ok(None),
                None => {
                    let reason = "the file ends inside a row: it is cut off".into();
                    return Err(Stop::Refused { line: self.line, reason });
                }
                Some(_) if row.len() == COLUMNS_MAX => break,
                Some(end @ (b'\t' | b'\n')) => {
                    // An editor has changed the line ends. AtomJump's last columns hold no line breaks.
                    field.pop_if(|last| end == b'\n' && *last == b'\r');
                    let field = std::mem::take(&mut field);
                    let is_null = std::mem::take(&mut is_null) && field == b"N";
                    row.push(Some(if is_null { Value::Null } else { Value::Bytes(field) }));
                    if end == b'\n' {
                        return Ok(Some(row));
                    }
                }
                Some(b'\\') => {
                    let escaped = self.byte()?;
                    is_null = escaped == Some(b'N');
                    field.extend(escaped.map(|byte| if byte == b'0' { 0 } else { byte }));
                }
                Some(byte) => field.push(byte),
            }
        }
        let reason = format!("a row of more than {ROW_BYTES_MAX} bytes or {COLUMNS_MAX} values").into();
        Err(Stop::Refused { line: self.line, reason })
    }
}
