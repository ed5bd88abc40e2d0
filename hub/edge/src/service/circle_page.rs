//! `/devices?invitation` in a browser. The page has its code checked by `/join?device`.

use http::{Method, Request, header::ACCEPT};

use crate::{
    answer::{self, Answer},
    mount::DEVICES,
    pages,
};

/// `None`: the request is for something else, or comes from a program, which the directory of devices answers.
pub(super) fn answer<B>(request: &Request<B>) -> Option<Answer> {
    let path = request.uri().path();
    let rest = path.strip_prefix("/api").unwrap_or(path).strip_prefix(DEVICES)?;
    // Mail programs add tracking parameters, and escape the `#`.
    let query = request.uri().query()?;
    let is_invitation = query.split('&').any(|parameter| parameter.starts_with("invitation"));
    let is_browser = request.headers().get(ACCEPT)?.to_str().ok()?.contains("text/html");
    if request.method() != Method::GET || !is_invitation || !is_browser {
        return None;
    }
    if let Some((_, code)) = query.split_once("%23").filter(|_| rest.is_empty()) {
        return Some(answer::redirect(&format!("devices?invitation#{code}")));
    }
    match rest {
        "" => Some(pages::join_circle()),
        // The page's own links are relative. A browser keeps the code behind the `#`.
        "/" => Some(answer::redirect("../devices?invitation")),
        _ => None,
    }
}
