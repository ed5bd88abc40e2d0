//! Opens a dump as text: decompresses it, and converts UTF-16 or the encoding that the operator names to UTF-8.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

use super::{
    super::format::MARK,
    compression::{Peeked, decompress, invalid},
    options::TextEncoding,
    unsupported,
};

/// The text of a file.
pub struct Text {
    /// Its bytes, without a byte order mark.
    pub bytes: Peeked,
    /// The encoding from which they were converted to UTF-8, if they were.
    pub converted_from: Option<&'static Encoding>,
}

impl Text {
    /// Whether it is a checkpoint of ours, and not a dump.
    pub fn is_checkpoint(&self) -> bool {
        let head = String::from_utf8_lossy(self.bytes.head());
        let lines = head.lines().map(str::trim_start);
        let mut comments = lines.take_while(|line| line.is_empty() || line.starts_with(['-', '#']));
        comments.any(|line| line.starts_with(MARK))
    }
}

/// Opens `source`. A byte order mark overrides `encoding`.
pub fn open_text(source: impl Read + 'static, encoding: Option<TextEncoding>) -> io::Result<Text> {
    let mut bytes = decompress(source)?;
    if let Some(reason) = unsupported::binary_format(bytes.head()) {
        return Err(invalid(reason));
    }
    let named = encoding.map_or(UTF_8, |named| named.0);
    let (encoding, mark_bytes) = Encoding::for_bom(bytes.head()).unwrap_or((named, 0));
    bytes.skip(mark_bytes);

    // UTF-8 passes unchecked, because a dump may have binary values, or declare another character set.
    let converted_from = (encoding != UTF_8).then_some(encoding);
    let bytes = match converted_from {
        Some(encoding) => Peeked::new(Transcoder {
            source: BufReader::new(bytes),
            decoder: Some(encoding.new_decoder_without_bom_handling()),
            decoded: Cursor::default(),
        })?,
        None => bytes,
    };
    match unsupported::text_format(bytes.head()) {
        Some(reason) => Err(invalid(reason)),
        None => Ok(Text { bytes, converted_from }),
    }
}

/// Converts to UTF-8, and fails at malformed input instead of replacing it.
struct Transcoder {
    source: BufReader<Peeked>,
    /// `None` after the end of the input.
    decoder: Option<Decoder>,
    decoded: Cursor<Vec<u8>>,
}

impl Read for Transcoder {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.decoded.fill_buf()?.is_empty() {
            let Some(decoder) = &mut self.decoder else { return Ok(0) };
            let input = self.source.fill_buf()?;
            let is_last = input.is_empty();
            let room = decoder.max_utf8_buffer_length_without_replacement(input.len());
            let mut output = vec![0; room.expect("the input is one small buffer")];
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(input, &mut output, is_last);
            if let DecoderResult::Malformed(..) = result {
                return Err(invalid(format!(
                    "the text from here on is not valid {}: the file is damaged, or has another encoding",
                    decoder.encoding().name()
                )));
            }
            self.source.consume(read);
            output.truncate(written);
            self.decoded = Cursor::new(output);
            if is_last {
                self.decoder = None;
            }
        }
        self.decoded.read(buffer)
    }
}
