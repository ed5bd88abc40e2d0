//! A STUN server (RFC 8489) for Binding requests over UDP: it tells a browser the address that its NAT has given it. It relays nothing.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use loop_net::{
    buckets::{Buckets, Pace},
    callers::network,
};
use stun_format::{Attr, Msg, MsgBuilder, MsgType};
use tokio::net::UdpSocket;

use crate::measure;

const HEADER_BYTES: usize = 20;
const MAGIC_COOKIE: u32 = 0x2112_A442;
/// The header and one IPv6 address.
const ANSWER_BYTES_MAX: usize = 44;
/// What fits through every IPv4 path. A browser's request is the bare header.
const REQUEST_BYTES_MAX: usize = 548;

/// A sender's address can be forged, so this is all that one address can be made to receive. A browser asks once for each connection, and
/// a class behind one NAT opens some hundreds at once.
const OF_ONE_ADDRESS: Pace = Pace { burst: 512, every: Duration::from_millis(20) };
/// At most 5,000 answers a second, which is less than 4 Mbit/s.
const OF_ALL: Pace = Pace { burst: 10_000, every: Duration::from_micros(200) };
const ADDRESSES_MAX: usize = 65_536;

/// A bound socket for STUN.
pub struct StunServer {
    socket: UdpSocket,
    /// `None` stands for all senders together.
    answered: Buckets<Option<IpAddr>>,
}

impl StunServer {
    /// Binds its socket.
    pub async fn bind(addr: SocketAddr) -> io::Result<Self> {
        Ok(Self { socket: UdpSocket::bind(addr).await?, answered: Buckets::new(ADDRESSES_MAX) })
    }

    /// Answers requests until it is dropped. STUN has no answer for what is malformed or too much: clients ask again.
    pub async fn serve(self) {
        let mut request = [0; REQUEST_BYTES_MAX];
        loop {
            // An error is about an earlier datagram, and the socket goes on.
            let Ok((length, from)) = self.socket.recv_from(&mut request).await else { continue };
            let outcome = match answer(&request[..length], from) {
                None => "malformed",
                Some(_) if !self.admits(from.ip()) => "limited",
                Some(answer) => self.socket.send_to(&answer, from).await.map_or("unsent", |_| "answered"),
            };
            measure::stun(outcome);
        }
    }

    fn admits(&self, from: IpAddr) -> bool {
        self.answered.take(1, &[(Some(network(from)), OF_ONE_ADDRESS), (None, OF_ALL)]).is_ok()
    }
}

/// The answer to a datagram, if it is a Binding request. Attributes are ignored, as none applies without credentials.
fn answer(datagram: &[u8], from: SocketAddr) -> Option<Vec<u8>> {
    let request = Msg::from(datagram);
    let stated_length = usize::from(u16::from_be_bytes([*datagram.get(2)?, *datagram.get(3)?]));
    let is_stun = request.cookie()? == MAGIC_COOKIE && datagram.len() == HEADER_BYTES + stated_length;
    if !is_stun || !matches!(request.typ()?, MsgType::BindingRequest) {
        return None;
    }

    // A socket for both families sees an IPv4 sender as an IPv6 address.
    let mapped = match from.ip().to_canonical() {
        IpAddr::V4(ip) => stun_format::SocketAddr::V4(ip.octets(), from.port()),
        IpAddr::V6(ip) => stun_format::SocketAddr::V6(ip.octets(), from.port()),
    };
    let mut bytes = [0; ANSWER_BYTES_MAX];
    let mut answer = MsgBuilder::from(bytes.as_mut_slice());
    answer.typ(MsgType::BindingResponse)?;
    answer.tid(request.tid()?)?;
    answer.add_attr(Attr::XorMappedAddress(mapped))?;
    Some(answer.as_bytes().to_vec())
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;

    /// With the transaction id of the test vectors in RFC 5769.
    const REQUEST: &[u8] =
        b"\x00\x01\x00\x00\x21\x12\xa4\x42\xb7\xe7\xa7\x01\xbc\x34\xd6\x86\xfa\x87\xdf\xae";

    #[test]
    fn addresses_are_written_as_in_the_test_vectors() {
        let v4: &[u8] = b"\x00\x20\x00\x08\x00\x01\xa1\x47\xe1\x12\xa6\x43";
        let v6 = b"\x00\x20\x00\x14\x00\x02\xa1\x47\x01\x13\xa9\xfa\xa5\xd3\xf1\x79\xbc\x25\xf4\xb5\xbe\xd2\xb9\xd9";
        for (from, attribute) in [
            ("192.0.2.1:32853", v4),
            ("[::ffff:192.0.2.1]:32853", v4),
            ("[2001:db8:1234:5678:11:2233:4455:6677]:32853", v6),
        ] {
            let expected = [&[1, 1, 0, attribute.len() as u8], &REQUEST[4..], attribute].concat();
            assert_eq!(answer(REQUEST, from.parse().unwrap()), Some(expected), "{from}");
        }
    }

    #[test]
    fn only_a_whole_binding_request_is_answered() {
        let from = "192.0.2.1:1".parse().unwrap();
        // An answer, an indication, TURN's Allocate, a wrong length, and no cookie.
        for (at, byte) in [(0, 1), (1, 0x11), (1, 3), (3, 4), (4, 0)] {
            let mut other = REQUEST.to_vec();
            other[at] = byte;
            assert_eq!(answer(&other, from), None, "{at}");
        }
        assert!((0..REQUEST.len()).all(|length| answer(&REQUEST[..length], from).is_none()));
    }

    proptest! {
        /// Random bytes alone would never get past the header.
        #[test]
        fn no_datagram_panics_or_gets_much_more_than_it_has_sent(
            rest in vec(any::<u8>(), 0..REQUEST_BYTES_MAX),
            kept in 0..=HEADER_BYTES,
            from: SocketAddr,
        ) {
            let mut datagram = [&REQUEST[..kept], &rest].concat();
            if kept >= 4 && datagram.len() >= HEADER_BYTES {
                let length = (datagram.len() - HEADER_BYTES) as u16;
                datagram[2..4].copy_from_slice(&length.to_be_bytes());
            }
            let answered = answer(&datagram, from).map(|answer| answer.len());
            prop_assert!(answered.is_some() || kept < 8 || datagram.len() < HEADER_BYTES);
            prop_assert!(answered.is_none_or(|length| length <= 44 && length <= datagram.len() + 24));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_network_is_limited_and_so_are_all_together() {
        let server = StunServer::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        let admitted =
            |from: &dyn Fn(u16) -> IpAddr| (0..20_000).filter(|at| server.admits(from(*at))).count();
        assert_eq!(admitted(&|at| [0x2001, 0xdb8, 0, 0, 0, 0, 0, at].into()), 512);
        assert_eq!(admitted(&|at| [0x2001, 0xdb8, at + 1, 0, 0, 0, 0, 1].into()), 10_000 - 512);
    }
}
