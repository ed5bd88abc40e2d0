//! Where an operator has a say in what AtomJump's scripts do. Owns what is valid.

use std::time::Duration;

use ipnetwork::IpNetwork;
use loop_proto::ids::{PeerId, typed};

use super::{
    MailConfig,
    error::{ConfigError, invalid},
    options::Options,
};

/// Longest delay, seconds: 30 days.
const FEED_DELAY_S_MAX: u64 = 30 * 24 * 3600;
/// Longest address of a payment page, bytes.
const URL_BYTES_MAX: usize = 2048;

/// What the operator says of them.
#[derive(Clone, Debug, Default)]
pub struct ScriptsConfig {
    /// How old a message must be before it can be downloaded.
    pub feed_delay: Duration,
    /// Where somebody is led who wants to pay; `None`: nowhere.
    pub payment_url: Option<String>,
    /// Peers that may answer for scripts of plugins; none: nobody does.
    pub plugin_peers: Vec<PeerId>,
    /// How mail is sent; `None`: none is.
    pub mail: Option<MailConfig>,
    /// Where sites' webhooks may lead, beside public addresses.
    pub webhook_networks: Vec<IpNetwork>,
}

impl ScriptsConfig {
    pub(super) fn read(options: &Options) -> Result<Self, ConfigError> {
        let feed_delay_s = options.feed_delay_s.unwrap_or(0);
        if feed_delay_s > FEED_DELAY_S_MAX {
            return invalid("--feed-delay-s is at most 2592000, 30 days");
        }
        let payment_url = options.payment_url.clone();
        if payment_url.as_deref().is_some_and(|url| !is_web_address(url)) {
            return invalid(
                "--payment-url is no web address: give one such as https://pay.example/to?shop=7, without spaces and #",
            );
        }
        let plugin_peers = peers(options.plugin_peers.as_deref().unwrap_or_default())?;
        let mail = super::mail::read(options)?;
        let networks = options.webhook_networks.as_deref().unwrap_or_default().split(',').map(str::trim);
        let Ok(webhook_networks) = networks.filter(|one| !one.is_empty()).map(str::parse).collect() else {
            return invalid(
                "--webhook-networks takes addresses and networks of IPv4 or IPv6: 10.0.0.7,10.0.1.0/24",
            );
        };
        Ok(Self {
            feed_delay: Duration::from_secs(feed_delay_s),
            payment_url,
            plugin_peers,
            mail,
            webhook_networks,
        })
    }
}

/// Peers by their ids, as hubctl writes them.
fn peers(text: &str) -> Result<Vec<PeerId>, ConfigError> {
    let id = |peer: &str| typed(peer, 'p').and_then(PeerId::new);
    let named = text.split(',').map(str::trim).filter(|peer| !peer.is_empty());
    let peers: Option<Vec<PeerId>> = named.map(id).collect();
    peers
        .map_or_else(|| invalid("--plugin-peers takes ids of peers, as `hubctl peers` shows them: p4,p7"), Ok)
}

/// Whether something can be added to it and sent in a header.
fn is_web_address(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let is_plain = |b: u8| b.is_ascii_graphic() && !matches!(b, b'#' | b'"' | b'<' | b'>' | b'\\');
    url.len() <= URL_BYTES_MAX && rest.is_some_and(|rest| !rest.is_empty() && rest.bytes().all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(payment_url: &str, feed_delay_s: u64) -> Result<ScriptsConfig, String> {
        let payment_url = Some(payment_url.to_owned());
        let options = Options { payment_url, feed_delay_s: Some(feed_delay_s), ..Options::default() };
        ScriptsConfig::read(&options).map_err(|error| error.to_string())
    }

    #[test]
    fn peers_answer_for_plugins_that_are_named_by_their_ids() {
        let peers = |text: Option<&str>| {
            let options = Options { plugin_peers: text.map(str::to_owned), ..Options::default() };
            let config = ScriptsConfig::read(&options).map_err(|error| error.to_string())?;
            Ok::<_, String>(config.plugin_peers.into_iter().map(PeerId::get).collect::<Vec<_>>())
        };
        assert_eq!((peers(None), peers(Some(" , "))), (Ok(vec![]), Ok(vec![])));
        assert_eq!(peers(Some("p4, 7,")), Ok(vec![4, 7]));
        for wrong in ["ann", "p0", "p4 p7", "pp4"] {
            assert!(peers(Some(wrong)).unwrap_err().contains("--plugin-peers"), "{wrong}");
        }
    }

    #[test]
    fn a_payment_page_is_a_web_address_and_a_delay_ends() {
        let page = "https://pay.example/to?shop=7";
        let config = read(page, 1200).unwrap();
        assert_eq!((config.payment_url.as_deref(), config.feed_delay.as_secs()), (Some(page), 1200));
        assert!(read(page, u64::MAX).unwrap_err().contains("--feed-delay-s"));
        for wrong in [
            "",
            "https://",
            "pay.example",
            "javascript:alert(1)",
            "https://a b",
            "https://a/#x",
            "https://a/\n",
        ] {
            assert!(read(wrong, 0).unwrap_err().contains("--payment-url"), "{wrong}");
        }
    }
}
