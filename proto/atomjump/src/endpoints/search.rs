//! `search-chat.php` in both dialects: the messages of a forum, newest first, as JSON.

use bytes::Bytes;
use loop_proto::v1;

use super::{Answer, FAST_HTML, HTML};
use crate::{
    annotations::Annotations,
    json,
    language::Language,
    list::{Age, Dialect, KeptList, ListForm},
    request::Request,
    session::Session,
    view::{ReadView, Row, Viewer},
};

/// AtomJump always takes at least this many rows before it cuts the list.
const ROWS_MIN: usize = 100;
/// Most messages of one answer, whatever is asked for.
const ROWS_MAX: usize = 1000;
/// Messages of a usual list.
const USUAL_ROWS: usize = 26;
/// Room for such a list, bytes: each message has some 300 around what is said.
const USUAL_BYTES: usize = 16 * 1024;
/// Room for what stands around the list.
const FRAME_BYTES: usize = 64;

/// What goes into an answer beside the list.
#[derive(Clone, Copy, Debug, Default)]
pub struct Extra<'a> {
    /// The title of a forum this request made.
    pub title: Option<&'a str>,
    /// `sid`, as JSON.
    pub sid_json: Option<&'a str>,
    /// `lid`.
    pub lid: Option<&'a str>,
}

/// How many messages to show for `records`: one more than asked, and never more rows than AtomJump's query takes.
pub fn limit(records: i64) -> usize {
    let Ok(asked) = usize::try_from(records.saturating_add(1)) else { return 0 };
    let rows = usize::try_from(records).unwrap_or(0).clamp(ROWS_MIN, ROWS_MAX);
    asked.min(rows)
}

/// The same for loop-server-fast, which has another default.
pub(crate) fn fast_limit(request: &Request) -> usize {
    if request.params.non_empty("records").is_some() { limit(request.records()) } else { ROWS_MIN }
}

/// PHP's list, or the chat page's if the request asks for it.
pub(super) fn dialect(request: &Request) -> Dialect {
    if request.params.non_empty("dated").is_some() { Dialect::Dated } else { Dialect::Php }
}

/// PHP's answer, `{"title":…,"res":[…],"ses":…,"sid":…,"lid":…}`, as its readers call it.
pub fn php<V: ReadView>(
    request: &Request,
    session: Session<'_>,
    view: &V,
    records: i64,
    extra: Extra<'_>,
) -> Result<Answer, V::Error> {
    let mut out = Vec::with_capacity(FRAME_BYTES);
    out.push(b'{');
    if let Some(title) = extra.title {
        out.extend_from_slice(b"\"title\":");
        json::php_string(&mut out, title);
        out.push(b',');
    }
    let form = ListForm { limit: limit(records), dialect: dialect(request), language: request.language() };
    let list = write_list(&mut out, request, session, view, form)?;
    let session_at = write_session(&mut out);
    if let Some(sid) = extra.sid_json {
        out.extend_from_slice(b",\"sid\":");
        out.extend_from_slice(sid.as_bytes());
    }
    if let Some(lid) = extra.lid {
        out.extend_from_slice(b",\"lid\":");
        json::php_string(&mut out, lid);
    }
    out.push(b'}');
    Ok(Answer { list, session_at, ..Answer::jsonp(HTML, out) })
}

/// loop-server-fast's answer. Unlike that one, it also serves sessions that have not written yet.
pub fn fast<V: ReadView>(request: &Request, session: Session<'_>, view: &V) -> Result<Answer, V::Error> {
    let limit = fast_limit(request);
    let language = request.params.text("lang").filter(|lang| !lang.is_empty());
    let language = match Language::of(language.or_else(|| request.cookie("lang")).as_deref()) {
        // Upstream's process dies of an unknown language here.
        Language::Unknown => Language::English,
        known => known,
    };
    let mut out = Vec::with_capacity(FRAME_BYTES);
    out.push(b'{');
    let form = ListForm { limit, dialect: Dialect::Fast, language };
    let list = write_list(&mut out, request, session, view, form)?;
    let session_at = write_session(&mut out);
    out.push(b'}');
    Ok(Answer { list, session_at, ..Answer::jsonp(FAST_HTML, out) })
}

/// A part of PHP's list that is fetched by itself, `{"res":[…],"ses":…}`; empty for nobody.
pub(super) fn part(
    request: &Request,
    viewer: Option<Viewer<'_>>,
    messages: Vec<v1::MessageStored>,
) -> Answer {
    let form = ListForm { limit: messages.len(), dialect: dialect(request), language: request.language() };
    let mut out = b"{\"res\":[".to_vec();
    if let Some(viewer) = viewer {
        for (at, message) in messages.into_iter().enumerate() {
            if at > 0 {
                out.push(b',');
            }
            write_element(&mut out, &Row::new(message), &viewer, request.now_s, form);
        }
    }
    out.push(b']');
    let session_at = write_session(&mut out);
    out.push(b'}');
    Answer { session_at, ..Answer::jsonp(HTML, out) }
}

/// Writes `,"ses":""`, and says where between the quotes is.
pub(super) fn write_session(out: &mut Vec<u8>) -> Option<usize> {
    out.extend_from_slice(b",\"ses\":\"\"");
    Some(out.len() - 1)
}

/// Who reads, if they may read the forum. The whispers to its group are its subscribers'.
///
/// `ip` is the session's [fake address](crate::fake_ip).
pub fn viewer<'a, V: ReadView>(ip: &'a str, session: Session<'_>, view: &V) -> Option<Viewer<'a>> {
    let forum = view.forum().filter(|forum| session.may_read(forum))?;
    let user = session.user();
    let is_subscriber = user.is_some_and(|user| view.is_subscriber(user));
    let group = forum.group_user_id.filter(|_| is_subscriber);
    Some(Viewer { user, ip, group, guests: session.guests(), reads_notes: session.reads_notes() })
}

/// Writes `"res":[]`, and gives the list that belongs between the brackets with its place; none where the session may not read the forum.
fn write_list<V: ReadView>(
    out: &mut Vec<u8>,
    request: &Request,
    session: Session<'_>,
    view: &V,
    form: ListForm,
) -> Result<Option<(usize, Bytes)>, V::Error> {
    out.extend_from_slice(b"\"res\":[]");
    let Some(viewer) = viewer(&request.ip, session, view).filter(|_| form.limit > 0) else { return Ok(None) };
    let list = match view.kept_list(form, request.now_s) {
        Some(list) => list,
        None => elements(&viewer, request.now_s, view, form)?,
    };
    Ok(Some((out.len() - 1, list)))
}

fn elements<V: ReadView>(
    viewer: &Viewer<'_>,
    now_s: u64,
    view: &V,
    form: ListForm,
) -> Result<Bytes, V::Error> {
    let (mut json, mut ages) = (Vec::with_capacity(USUAL_BYTES), Vec::with_capacity(USUAL_ROWS));
    view.newest(viewer, form.limit, &mut |row| {
        if !json.is_empty() {
            json.push(b',');
        }
        ages.push(write_element(&mut json, row, viewer, now_s, form));
    })?;
    view.keep_list(form.limit, &|| KeptList::new(form, now_s, json.clone(), ages.clone()));
    Ok(json.into())
}

/// Writes one message, and says where its age is.
pub(super) fn write_element(
    out: &mut Vec<u8>,
    row: &Row,
    viewer: &Viewer<'_>,
    now_s: u64,
    form: ListForm,
) -> Age {
    let (id, html) = (u64::from(row.message.id), &row.message.html);
    let (body, annotations) = Annotations::split(html);
    match form.dialect {
        Dialect::Dated => {
            out.extend_from_slice(b"{\"id\":\"");
            json::number(out, id);
            out.extend_from_slice(b"\",\"text\":");
            json::php_string(out, body);
            annotations.write_json(out);
            out.extend_from_slice(b",\"at\":");
            json::number(out, row.message.shouted_at_s);
            out.extend_from_slice(b",\"ago\":\"");
        }
        Dialect::Php => {
            out.extend_from_slice(b"{\"id\":\"");
            json::number(out, id);
            out.extend_from_slice(b"\",\"text\":");
            json::php_string(out, html);
            annotations.write_json(out);
            out.extend_from_slice(b",\"lat\":null,\"lon\":null,\"dist\":null,\"ago\":\"");
        }
        Dialect::Fast => {
            out.extend_from_slice(b"{\"id\":");
            json::number(out, id);
            out.extend_from_slice(b",\"text\":");
            json::plain_string(out, html);
            out.extend_from_slice(b",\"ago\":\"");
        }
    }
    let age = form.write_age(out, row.message.shouted_at_s, now_s);
    out.extend_from_slice(if viewer.is_whisper(&row.message) {
        b"\",\"whisper\":true}"
    } else {
        b"\",\"whisper\":false}"
    });
    age
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_record_more_than_asked_and_never_more_than_the_query_takes() {
        let pairs = [(0, 1), (2, 3), (25, 26), (-1, 0), (i64::MIN, 0), (99, 100), (100, 100), (500, 500)];
        for (records, shown) in pairs {
            assert_eq!(limit(records), shown, "{records}");
        }
        assert_eq!(limit(i64::MAX), ROWS_MAX);
    }

    #[test]
    fn each_dialect_has_its_own_element() {
        let row = Row::new(v1::MessageStored { id: 5, html: "a/é".into(), ..Default::default() });
        let viewer = Viewer::new(None, "");
        let element = |dialect| {
            let form = ListForm { limit: 1, dialect, language: Language::English };
            let mut out = Vec::new();
            write_element(&mut out, &row, &viewer, 0, form);
            String::from_utf8(out).unwrap()
        };
        assert_eq!(
            element(Dialect::Php),
            r#"{"id":"5","text":"a\/\u00e9","lat":null,"lon":null,"dist":null,"ago":"0 secs ago","whisper":false}"#
        );
        assert_eq!(element(Dialect::Fast), r#"{"id":5,"text":"a/é","ago":"0 sec ago","whisper":false}"#);
    }
}
