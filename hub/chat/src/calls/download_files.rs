//! Turns the batches of a download into the bytes of a file, one batch at a time.
//!
//! If a batch fails, the bytes end with that error, and the edge breaks the transfer off. A proxy may hide that from the client, so the
//! file itself shows it too: CSV ends with a line that says so, and a spreadsheet lacks the directory without which no program opens it.

use std::time::Duration;

use bytes::Bytes;
use futures::{
    FutureExt, SinkExt, StreamExt,
    channel::mpsc,
    future::ready,
    stream::{self, BoxStream},
};
use loop_atomjump::download::{CSV_HEADER, Cells, csv_lines};
use loop_hub_gateway::CallError;
use tokio::time::sleep;

use super::spreadsheet;

/// The server drops what it has not sent when a body fails, so the last line gets this much time.
const LAST_LINE_PAUSE: Duration = Duration::from_millis(200);

type Batches = BoxStream<'static, Result<Vec<Cells>, CallError>>;
type Parts = BoxStream<'static, Result<Bytes, CallError>>;

pub(super) fn csv(batches: Batches) -> Parts {
    let lines = batches.flat_map(|batch| match batch {
        Ok(messages) => stream::once(ready(Ok(csv_lines(messages).into()))).boxed(),
        Err(error) => {
            let mut cells = Cells::default();
            cells[0] = "INCOMPLETE".to_owned();
            cells[1] = format!("The rest of this file is missing: {error}");
            let failure = async {
                sleep(LAST_LINE_PAUSE).await;
                Err(error)
            };
            stream::once(ready(Ok(csv_lines([cells]).into()))).chain(failure.into_stream()).boxed()
        }
    });
    stream::once(ready(Ok(Bytes::from_static(CSV_HEADER)))).chain(lines).boxed()
}

pub(super) fn xlsx(batches: Batches) -> Parts {
    let (mut sender, parts) = mpsc::channel(0);
    let writing = async move {
        if let Err(error) = spreadsheet::write(batches, &mut sender).await {
            // The receiver lives for as long as this future does.
            let _ = sender.send(Err(error)).await;
        }
        None
    };
    // The file is written only while its parts are taken.
    stream::select(parts, writing.into_stream().filter_map(ready)).boxed()
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use flate2::bufread::DeflateDecoder;
    use rawzip::ZipArchive;

    use super::*;

    /// Makes a file of two batches, which an `error` may follow. Returns its bytes, and the error with which they end.
    async fn file(format: fn(Batches) -> Parts, error: Option<CallError>) -> (Vec<u8>, Option<CallError>) {
        let batch =
            |text| Ok(vec![["1", text, "2026-11-21T03:49:13Z", "", "0", "Ann", ""].map(str::to_owned)]);
        let batches = [batch("=1+2: <b>\u{1}"), batch("second")].into_iter().chain(error.map(Err));
        let parts: Vec<_> = format(stream::iter(batches).boxed()).collect().await;
        let bytes = parts.iter().flatten().flatten().copied().collect();
        (bytes, parts.last().unwrap().clone().err())
    }

    #[tokio::test]
    async fn a_spreadsheet_has_all_batches_and_no_formula() {
        let (bytes, error) = file(xlsx, None).await;
        assert_eq!(error, None);
        let archive = ZipArchive::from_slice(&bytes).unwrap();
        let mut entries = archive.entries();
        let mut parts = Vec::new();
        while let Some(entry) = entries.next_entry().unwrap() {
            let held = archive.get_entry(entry.wayfinder()).unwrap();
            let mut text = String::new();
            held.verifying_reader(DeflateDecoder::new(held.data())).read_to_string(&mut text).unwrap();
            parts.push(text);
        }
        let sheet = parts.last().unwrap();
        assert_eq!((parts.len(), sheet.matches("<row>").count()), (5, 3));
        assert!(
            sheet.contains("<t xml:space=\"preserve\">=1+2: &lt;b&gt;</t>") && !sheet.contains("<f>"),
            "{sheet}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_that_fails_midway_does_not_look_whole() {
        let (bytes, error) = file(xlsx, Some(CallError::NoPeer)).await;
        assert_eq!(error, Some(CallError::NoPeer));
        assert!(bytes.starts_with(b"PK") && ZipArchive::from_slice(&bytes).is_err());

        let (bytes, error) = file(csv, Some(CallError::NoPeer)).await;
        assert_eq!(error, Some(CallError::NoPeer));
        let text = String::from_utf8(bytes).unwrap();
        let first_cells: Vec<_> = text.lines().filter_map(|line| line.split(';').next()).collect();
        assert_eq!(first_cells, [",,,,", "1", "1", "INCOMPLETE"]);
    }
}
