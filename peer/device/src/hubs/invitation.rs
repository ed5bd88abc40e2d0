//! Reads the link of an invitation: a hub's address, and a join code behind the `#`.

use loop_device_proto::circle::INVITATION_PATH;
use loop_net::join_code::JoinCode;

use super::dial::hub_address;
use crate::circle::Membership;

/// The membership that a link promises. Mail programs may have wrapped it, or put it in brackets.
pub fn read(pasted: &str) -> Result<Membership, String> {
    const NO_LINK: &str =
        "this is not the whole link of an invitation, such as https://hub.example/devices?invitation#XXXXX-…";
    let link: String = pasted.chars().filter(|c| !c.is_whitespace() && *c != '>').collect();
    let (page, code) =
        link.trim_matches(|c: char| !c.is_ascii_alphanumeric()).split_once('#').ok_or(NO_LINK)?;
    let hub = page.strip_suffix(INVITATION_PATH).and_then(hub_address).ok_or(NO_LINK)?;
    let code = JoinCode::read(code)
        .map_err(|mistyped| format!("the link is cut or mistyped: {mistyped}"))?
        .ok_or(NO_LINK)?;
    Ok(Membership { hub, code: code.to_string(), others: Vec::new(), are_near: false })
}

#[cfg(test)]
mod tests {
    use loop_net::tls::GroupKey;

    use super::*;

    #[test]
    fn a_link_survives_a_mail_and_a_damaged_one_is_refused() {
        let code = JoinCode::new([7; 9], GroupKey::of(b"any")).to_string();
        let link = format!("https://uni.example/chat/devices?invitation#{code}");
        for pasted in [link.clone(), format!(" <{link}>.\n"), format!("> {}\n> {}", &link[..60], &link[60..])]
        {
            let read = read(&pasted).unwrap();
            assert_eq!((read.hub.as_str(), &read.code), ("https://uni.example:443/chat", &code));
        }
        for (wrong, why) in
            [("", "whole link"), (&code, "whole link"), (&link[..link.len() - 6], "not complete")]
        {
            assert!(read(wrong).is_err_and(|error| error.contains(why)), "{wrong}");
        }
    }
}
