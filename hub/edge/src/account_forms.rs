//! Converts between AtomJump's routes for accounts and the typed [`AccountRequest`].

use loop_atomjump::{
    Answer, Words,
    options::{self, Asked, Options},
    words_of,
};
use loop_proto::{php_params::Params, v1::Endpoint};

use crate::gateway::{AccountAction, AccountReply, AccountRequest, Asker, GuestChoice, Script};

/// What the answer to a form depends on, beside the hub's reply.
pub struct Wording {
    endpoint: Endpoint,
    language: &'static Words,
    options: Option<Box<Options>>,
}

/// Reads the request in a form. Its session goes on under `next_session_id` if it gains rights.
pub fn decode(asker: Asker, script: &Script, next_session_id: String) -> (AccountRequest, Wording) {
    let Script { endpoint, ref params, .. } = *script;
    let action = match endpoint {
        Endpoint::Session => AccountAction::Standing,
        Endpoint::Logout => params.text("key").map_or(AccountAction::LogOut, AccountAction::LogOutByKey),
        Endpoint::ClearPass | Endpoint::ClearPassPhone => {
            AccountAction::ResetPassword(params.text("email").filter(|typed| !typed.trim().is_empty()))
        }
        _ => AccountAction::Options(Asked::read(params), guest_choice(params)),
    };
    let options = match &action {
        AccountAction::Options(Asked::Options(options), _) => Some(options.clone()),
        _ => None,
    };
    let language = words_of(&asker.client.request(endpoint), params);
    (AccountRequest { asker, action, language, next_session_id }, Wording { endpoint, language, options })
}

fn guest_choice(params: &Params) -> GuestChoice {
    match params.non_empty("leave_guest") {
        None => GuestChoice::Unstated,
        Some(b"unasked") => GuestChoice::Unasked,
        Some(b"0" | b"false") => GuestChoice::Same,
        Some(_) => GuestChoice::Other,
    }
}

impl Wording {
    /// Puts a reply into the words that AtomJump's script knows.
    pub fn answer(&self, reply: AccountReply) -> Answer {
        match reply {
            AccountReply::Outcome(outcome) => match &self.options {
                Some(options) => outcome.answer_to(options),
                None => outcome.answer(),
            },
            AccountReply::Standing(standing) => standing.answer(),
            AccountReply::Subscribers(subscribers) => options::say(&subscribers.join(",")),
            AccountReply::Usercode(user, subscribers) => options::usercode(&user, &subscribers),
            AccountReply::LoggedOut => Answer::empty(),
            AccountReply::UnknownKey => {
                let why = "this is no logout key of this server: the route `session` gives one";
                Answer { status: 400, ..options::say(why) }
            }
            AccountReply::MailRequested => self.about_mail("check-email"),
            AccountReply::NoAddress => self.about_mail("enter-email"),
            AccountReply::NoMail => self.about_mail("no-mail"),
        }
    }

    fn about_mail(&self, text_name: &'static str) -> Answer {
        let text = self.language.say(text_name);
        match self.endpoint {
            Endpoint::ClearPass => Answer::html(text.to_owned()),
            _ => options::say(text),
        }
    }
}
