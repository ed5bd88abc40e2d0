//! ACME Renewal Information (ARI, RFC 9773): when the authority wants a certificate to be replaced.
//!
//! An authority moves this window forward before it revokes certificates.

use std::{ops::Range, time::Duration};

use instant_acme::{CertificateIdentifier, Error};
use jiff::Timestamp;
use serde_json::Value;
use yasna::{Tag, tags::TAG_INTEGER};

use super::client::{Client, other};

/// The object identifier of the extension Authority Key Identifier, 2.5.29.35, in DER.
const AUTHORITY_KEY_OID: [u8; 5] = [0x06, 0x03, 0x55, 0x1d, 0x23];

/// The authority's advice about one certificate.
pub struct RenewalInfo {
    /// The certificate, as an order names the one that it replaces.
    pub certificate: CertificateIdentifier<'static>,
    /// Unix time in seconds. Never empty.
    pub window: Range<u64>,
    /// When to ask again.
    pub retry_after: Option<Duration>,
}

impl RenewalInfo {
    /// Asks about a certificate in DER. Returns `None` if the authority does not support ARI.
    pub async fn fetch(client: &Client, directory: &str, der: &[u8]) -> Result<Option<Self>, Error> {
        let (directory, _) = client.get(directory).await?;
        let Some(url) = directory["renewalInfo"].as_str() else { return Ok(None) };
        let certificate = identifier(der).ok_or_else(|| other("the certificate names no authority key"))?;
        let (info, retry_after) = client.get(&format!("{}/{certificate}", url.trim_end_matches('/'))).await?;
        let window = window(&info).ok_or_else(|| other("the suggested window is invalid"))?;
        Ok(Some(Self { certificate, window, retry_after }))
    }

    /// The second that lies `permille` thousandths into the window.
    pub fn renew_at(&self, permille: u64) -> u64 {
        self.window.start + (self.window.end - self.window.start) * permille / 1000
    }
}

fn window(info: &Value) -> Option<Range<u64>> {
    let second = |name: &str| {
        let time: Timestamp = info["suggestedWindow"][name].as_str()?.parse().ok()?;
        u64::try_from(time.as_second()).ok()
    };
    Some(second("start")?..second("end")?).filter(|window| !window.is_empty())
}

/// Extracts the authority's key identifier and the serial number (RFC 5280, section 4.1).
fn identifier(der: &[u8]) -> Option<CertificateIdentifier<'static>> {
    let fields = sequence(sequence(der)?.first()?)?;
    let serial = content(&fields, TAG_INTEGER)?;
    let extensions = sequence(&content(&fields, Tag::context(3))?)?;
    let mut extensions = extensions.iter().filter_map(|extension| sequence(extension));
    let extension = extensions.find(|parts| parts.first().is_some_and(|oid| *oid == AUTHORITY_KEY_OID))?;
    let value = yasna::parse_der(extension.last()?, |reader| reader.read_bytes()).ok()?;
    let key = content(&sequence(&value)?, Tag::context(0))?;
    Some(CertificateIdentifier::new(key.into(), serial.into()))
}

/// The encoded elements of a SEQUENCE.
fn sequence(der: &[u8]) -> Option<Vec<Vec<u8>>> {
    yasna::parse_der(der, |reader| reader.collect_sequence_of(|element| element.read_der())).ok()
}

/// The content of the first element with this tag.
fn content(elements: &[Vec<u8>], tag: Tag) -> Option<Vec<u8>> {
    let mut all =
        elements.iter().filter_map(|der| yasna::parse_der(der, |reader| reader.read_tagged_der()).ok());
    all.find(|element| element.tag() == tag).map(|element| element.value().to_vec())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyIdMethod, KeyPair};
    use serde_json::json;

    use super::*;

    #[test]
    fn the_identifier_keeps_the_leading_zero_of_a_serial_number() {
        let mut params = CertificateParams::default();
        params.serial_number = Some(vec![0x87, 0x65, 0x43, 0x21].into());
        params.key_identifier_method = KeyIdMethod::PreSpecified(vec![0xfb, 0xff]);
        params.use_authority_key_identifier_extension = true;
        let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        assert_eq!(identifier(certificate.der()).unwrap().to_string(), "-_8.AIdlQyE");
    }

    #[test]
    fn a_window_must_end_after_its_start() {
        let read = |start, end| window(&json!({"suggestedWindow": {"start": start, "end": end}}));
        assert_eq!(read("1970-01-01T00:01:00Z", "1970-01-01T01:02:00.5+01:00"), Some(60..120));
        assert_eq!(read("1970-01-01T00:01:00Z", "1970-01-01T00:01:00Z"), None);
    }
}
