//! Divides rows among commands whose size is limited.

use prost::{Message, encoding};

/// Returns how many of the first rows fit into `bytes_max` as a repeated field. The first row counts even if it is too large.
pub fn rows_that_fit(rows: &[impl Message], bytes_max: u64) -> usize {
    let mut bytes = 0;
    let fitting = rows.iter().take_while(|row| {
        bytes += encoding::message::encoded_len(1, *row) as u64;
        bytes <= bytes_max
    });
    fitting.count().max(1)
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{self, fact::Kind};

    use super::*;

    #[test]
    fn a_record_is_filled_to_its_last_byte() {
        let row = v1::MessageStored { text: "x".repeat(200), ..Default::default() };
        let rows = vec![v1::Fact { kind: Some(Kind::MessageStored(row)) }; 3];
        let bytes = v1::Facts { facts: rows.clone() }.encoded_len() as u64;
        let counts = [bytes, bytes - 1, 0].map(|bytes_max| rows_that_fit(&rows, bytes_max));
        assert_eq!(counts, [3, 2, 1]);
    }
}
