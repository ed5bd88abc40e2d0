//! Reads the link of an invitation: a hub's address, and a join code behind the `#`.

use loop_net::join_code::{JoinCode, restore};

use super::dial::hub_address;
use crate::circle::Membership;

/// The membership that a link promises. The error is for people.
pub fn read(pasted: &str) -> Result<Membership, String> {
    const NO_LINK: &str =
        "this is not the whole link of an invitation, such as https://hub.example/devices?invitation#XXXXX-…";
    const FOR_PEER: &str = "this invitation is for a volunteer's `loop-peer`: ask the operator for the link of `hubctl device invite`";

    let link = JoinCode::of_device_link(pasted)
        .map_err(|mistyped| format!("the link is cut or mistyped: {mistyped}"))?;
    let Some((server, code)) = link else {
        let has_code = matches!(JoinCode::read(pasted), Ok(Some(_)));
        let names_hubs = restore(pasted).is_ok_and(|code| code.contains('/'));
        return Err(if has_code && names_hubs { FOR_PEER } else { NO_LINK }.to_owned());
    };
    // Browsers and chat programs show links without `https://`.
    let hub = hub_address(&server).or_else(|| hub_address(&format!("https://{server}")));
    let hub = hub.ok_or(
        "the link does not begin with a server's address: copy it again, without the words around it",
    )?;
    Ok(Membership { hub, code: code.to_string(), others: Vec::new(), are_near: false })
}

#[cfg(test)]
mod tests {
    use loop_device_proto::circle::INVITATION_PATH;
    use loop_net::tls::GroupKey;

    use super::*;

    #[test]
    fn a_link_survives_a_mail_and_a_damaged_one_is_refused() {
        let code = JoinCode::new([7; 9], GroupKey::of(b"any")).to_string();
        let link = format!("https://uni.example/chat{INVITATION_PATH}#{code}");
        for pasted in [
            link.clone(),
            format!("Your link: H{}", &link[1..]),
            link.replace("https://", "Link: "),
            format!(" <{link}>.\n"),
            format!("> {}\n> {}", &link[..60], &link[60..]),
        ] {
            let read = read(&pasted).unwrap();
            assert_eq!((read.hub.as_str(), &read.code), ("https://uni.example:443/chat", &code));
        }
        for (wrong, why) in [
            ("", "whole link"),
            (&code, "whole link"),
            (&format!("https://a.example/join#a.example:9080/{code}"), "loop-peer"),
            (&link[..link.len() - 6], "not complete"),
        ] {
            assert!(read(wrong).is_err_and(|error| error.contains(why)), "{wrong}");
        }
    }
}
