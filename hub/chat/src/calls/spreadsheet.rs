//! A download as a file for spreadsheet programs: an archive of five small files, in the least form that all of them open. Every cell
//! is text, so that none is a formula.

use std::{
    fmt::Display,
    io::{self, Write},
    mem,
    sync::Arc,
};

use bytes::Bytes;
use flate2::{Compression, write::DeflateEncoder};
use futures::{SinkExt, Stream, TryStreamExt, channel::mpsc::Sender};
use loop_atomjump::download::{COLUMNS, Cells};
use loop_hub_gateway::CallError;
use parking_lot::Mutex;
use rawzip::{CompressionMethod, Error, ZipArchiveWriter};

/// Spreadsheet programs drop the rows beyond 1,048,576, and the first row has the columns' names.
pub(super) const MESSAGES_MAX: usize = (1 << 20) - 1;

const NO_SPREADSHEET: CallError =
    CallError::NotNow("no spreadsheet can be made of these messages: ask for format=csv");

const HEAD: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\" standalone=\"yes\"?>\n";

/// What is the same in every file: its parts, and that there is one sheet.
const FRAME: [(&str, &str); 4] = [
    (
        "[Content_Types].xml",
        "<Types xmlns=\"http://schemas.openxmlformats.org/package/2006/content-types\">\
         <Default Extension=\"rels\" ContentType=\"application/vnd.openxmlformats-package.relationships+xml\"/>\
         <Override PartName=\"/xl/workbook.xml\" \
         ContentType=\"application/vnd.openxmlformats-officedocument.spreadsheetml.sheet.main+xml\"/>\
         <Override PartName=\"/xl/worksheets/sheet1.xml\" \
         ContentType=\"application/vnd.openxmlformats-officedocument.spreadsheetml.worksheet+xml\"/></Types>",
    ),
    (
        "_rels/.rels",
        "<Relationships xmlns=\"http://schemas.openxmlformats.org/package/2006/relationships\"><Relationship Id=\"rId1\" \
         Type=\"http://schemas.openxmlformats.org/officeDocument/2006/relationships/officeDocument\" \
         Target=\"xl/workbook.xml\"/></Relationships>",
    ),
    (
        "xl/workbook.xml",
        "<workbook xmlns=\"http://schemas.openxmlformats.org/spreadsheetml/2006/main\" \
         xmlns:r=\"http://schemas.openxmlformats.org/officeDocument/2006/relationships\">\
         <sheets><sheet name=\"Messages\" sheetId=\"1\" r:id=\"rId1\"/></sheets></workbook>",
    ),
    (
        "xl/_rels/workbook.xml.rels",
        "<Relationships xmlns=\"http://schemas.openxmlformats.org/package/2006/relationships\"><Relationship Id=\"rId1\" \
         Type=\"http://schemas.openxmlformats.org/officeDocument/2006/relationships/worksheet\" \
         Target=\"worksheets/sheet1.xml\"/></Relationships>",
    ),
];

const SHEET_BEGINS: &str = "<worksheet xmlns=\"http://schemas.openxmlformats.org/spreadsheetml/2006/main\">\
     <cols><col min=\"2\" max=\"2\" width=\"80\" customWidth=\"1\"/><col min=\"3\" max=\"3\" width=\"22\" customWidth=\"1\"/></cols>\
     <sheetData>";
const SHEET_ENDS: &str = "</sheetData></worksheet>";

/// Holds the bytes that the archive has written, and that have not been sent yet.
#[derive(Clone, Default)]
struct Unsent(Arc<Mutex<Vec<u8>>>);

impl Write for Unsent {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Unsent {
    async fn send(&self, out: &mut Sender<Result<Bytes, CallError>>) -> Result<(), CallError> {
        let bytes = mem::take(&mut *self.0.lock());
        out.send(Ok(bytes.into())).await.map_err(failed)
    }
}

/// Sends a file with one sheet of messages to `out`, a part after each batch.
pub(super) async fn write(
    mut batches: impl Stream<Item = Result<Vec<Cells>, CallError>> + Unpin,
    out: &mut Sender<Result<Bytes, CallError>>,
) -> Result<(), CallError> {
    let unsent = Unsent::default();
    let mut archive = ZipArchiveWriter::new(unsent.clone());
    for (name, text) in FRAME {
        put(&mut archive, name, text).map_err(failed)?;
    }

    let file = archive.new_file("xl/worksheets/sheet1.xml").compression_method(CompressionMethod::DEFLATE);
    let (mut entry, config) = file.start().map_err(failed)?;
    let mut sheet = config.wrap(DeflateEncoder::new(&mut entry, Compression::fast()));
    write!(sheet, "{HEAD}{SHEET_BEGINS}{}", rows([COLUMNS.map(str::to_owned)])).map_err(failed)?;
    let mut messages = 0;
    while let Some(batch) = batches.try_next().await? {
        messages += batch.len();
        if messages > MESSAGES_MAX {
            return Err(NO_SPREADSHEET);
        }
        sheet.write_all(rows(batch).as_bytes()).map_err(failed)?;
        unsent.send(out).await?;
    }
    sheet.write_all(SHEET_ENDS.as_bytes()).map_err(failed)?;

    let (encoder, descriptor) = sheet.finish().map_err(failed)?;
    encoder.finish().map_err(failed)?;
    entry.finish(descriptor).map_err(failed)?;
    archive.finish().map_err(failed)?;
    unsent.send(out).await
}

fn failed(error: impl Display) -> CallError {
    tracing::error!(%error, "messages could not be made a spreadsheet");
    NO_SPREADSHEET
}

fn put(archive: &mut ZipArchiveWriter<Unsent>, name: &str, text: &str) -> Result<(), Error> {
    let (mut entry, config) =
        archive.new_file(name).compression_method(CompressionMethod::DEFLATE).start()?;
    let mut writer = config.wrap(DeflateEncoder::new(&mut entry, Compression::default()));
    writer.write_all(HEAD.as_bytes())?;
    writer.write_all(text.as_bytes())?;
    let (encoder, descriptor) = writer.finish()?;
    encoder.finish()?;
    entry.finish(descriptor)?;
    Ok(())
}

fn rows(messages: impl IntoIterator<Item = Cells>) -> String {
    let mut out = String::new();
    for cells in messages {
        out.push_str("<row>");
        for cell in cells {
            out.push_str("<c t=\"inlineStr\"><is><t xml:space=\"preserve\">");
            cell.chars().for_each(|c| put_char(&mut out, c));
            out.push_str("</t></is></c>");
        }
        out.push_str("</row>");
    }
    out
}

/// What XML cannot hold at all is left out: a program would refuse the whole file for it.
fn put_char(out: &mut String, c: char) {
    match c {
        '<' => out.push_str("&lt;"),
        '>' => out.push_str("&gt;"),
        '&' => out.push_str("&amp;"),
        '\r' => out.push_str("&#13;"),
        '\n' | '\t' => out.push(c),
        '\u{fffe}' | '\u{ffff}' => {}
        c if c < ' ' => {}
        c => out.push(c),
    }
}
