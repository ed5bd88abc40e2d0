//! Executes a write before it has a place in the log, and records what the result rests on.
//!
//! It runs [`execute`], as a peer does. What only the log decides is left open: the time, the ids of a new message and of a new
//! user, and whether others take the author's name first.

use std::{
    cell::{Cell, OnceCell},
    sync::Arc,
};

use loop_proto::{
    php_params::Params,
    v1::{self, Endpoint, fact::Kind},
};
use sha2::{Digest, Sha256};

use crate::{
    call::Call,
    endpoints::shout,
    execute::execute,
    executed::Executed,
    name_holders::{NAME_HOLDERS_MAX, NameHolders},
    names,
    session::Session,
    view::{Row, WriteView},
    window::ForumWindow,
};

/// The rank from which all authors of a name have the same mark.
pub const RANK_MAX: usize = NAME_HOLDERS_MAX - 1;
/// How many others may take a name while the first message of a new author is on its way. Each costs one more text.
const SPARE_RANKS: usize = 2;

/// Why a write is an ordinary task, which a peer executes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fallback {
    /// The operator has switched drafting off, or some hub cannot draft.
    Off,
    /// The forum's primary has plugins, or this hub has never seen it.
    Plugins,
    /// The forum's copies have a gap, lag behind, or are on removed peers.
    Copies,
    /// Earlier tasks of the forum wait for a peer.
    OpenTasks,
    /// The hub lacks the forum's newest rows.
    NoWindow,
    /// It lacks the names used in older ones.
    NoNames,
    /// It lacks the message that the write is about.
    NoRow,
    /// The forum's row refuses the write or decides about it, and that row may be a liar's.
    Refused,
    /// A premise had failed by the time the draft was applied.
    Conflict,
}

impl Fallback {
    /// Its name in metrics.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Plugins => "plugins",
            Self::Copies => "copies",
            Self::OpenTasks => "open_tasks",
            Self::NoWindow => "no_window",
            Self::NoNames => "no_names",
            Self::NoRow => "no_row",
            Self::Refused => "refused",
            Self::Conflict => "conflict",
        }
    }
}

/// Whose write is drafted.
#[derive(Clone, Debug)]
pub enum Writer {
    /// A robot, which has no session.
    Robot,
    /// A session as it is committed.
    Known(Arc<v1::SessionRecord>),
    /// A session that gets its user with this write.
    New {
        /// How many digits that user's id will have.
        user_digits: u32,
    },
}

/// The rows that a draft reads.
pub struct DraftRows<'a> {
    /// The forum's newest rows.
    pub window: &'a ForumWindow,
    /// The window has every record up to this one.
    pub as_of: u64,
    /// Finds a message, or knows that there is none. Only the window's owner can tell which of its rows are certain.
    pub message: &'a dyn Fn(u32) -> Result<Option<Arc<Row>>, Fallback>,
}

/// Drafts the call. The result lacks only its task.
pub fn draft(call: &Call, writer: &Writer, rows: &DraftRows<'_>) -> Result<v1::DraftTask, Fallback> {
    draft_in(call, RecordingView::new(writer, rows))
}

/// Drafts a post that no peer may execute. So it also drafts a refusal, and does without the row of a typing notice.
///
/// `forum` takes the place of the window's row. If it `lacks_older_names`, only the window decides the mark behind the author's name.
pub fn draft_private(
    call: &Call,
    writer: &Writer,
    rows: &DraftRows<'_>,
    forum: &v1::ForumStored,
    lacks_older_names: bool,
) -> Result<v1::DraftTask, Fallback> {
    let message = |id| (rows.message)(id).or_else(|_| Ok(assumed_notice(call, writer)));
    let rows = DraftRows { window: rows.window, as_of: rows.as_of, message: &message };
    let view = RecordingView::new(writer, &rows);
    draft_in(call, RecordingView { forum: Some(forum), drafts_refusals: true, lacks_older_names, ..view })
}

/// Stands in for the notice that a post continues. The log knows that it is the writer's, so only its location is a guess.
fn assumed_notice(call: &Call, writer: &Writer) -> Option<Arc<Row>> {
    let session = match writer {
        Writer::Known(session) => Session::of(Some(session)),
        Writer::Robot | Writer::New { .. } => Session::default(),
    };
    let mut notice = shout::Draft::of(call, session).row(call.open_message?, None);
    notice.set_status(v1::MessageStatus::Typing);
    Some(Row::new(notice))
}

fn draft_in(call: &Call, view: RecordingView<'_>) -> Result<v1::DraftTask, Fallback> {
    if !call.request.rules.is_complete() {
        return Err(Fallback::Off);
    }
    let Executed { mut facts, session, receipt } = view.execute(call, 1, 0)?;
    let is_refused = receipt.status != 200 || call.endpoint == Endpoint::Shout && receipt.sid_json.is_none();
    if is_refused && !view.drafts_refusals {
        return Err(Fallback::Refused);
    }
    let mut fact = facts.pop();
    assert!(facts.is_empty(), "a write changes one row at most");
    let mut texts = Vec::new();
    if let Some(Kind::MessageStored(message)) = fact.as_mut().and_then(|fact| fact.kind.as_mut()) {
        texts.push(view.text_of(call, message, 0)?);
        for later in 1..=view.spare_ranks() {
            texts.push(view.text_of(call, &mut stored(view.execute(call, 1, later)?)?, later)?);
        }
    }
    let draft = v1::Draft { premises: Some(view.premises(call)), fact, texts };
    Ok(v1::DraftTask { task: None, draft: Some(draft), receipt: Some(receipt), session })
}

/// The name whose holders a draft of this call reads; `None`: it is no message. Unlike [`name_to_load`], it needs no rows.
pub fn name_of_draft(call: &Call, session: Session<'_>) -> Option<String> {
    (call.endpoint == Endpoint::Shout).then(|| shout::Draft::of(call, session).author_name().to_owned())
}

/// The name for whose holders [`draft`] gives [`Fallback::NoNames`].
pub fn name_to_load(call: &Call, writer: &Writer, rows: &DraftRows<'_>) -> Option<String> {
    let view = RecordingView::new(writer, rows);
    view.execute(call, 1, 0).err()?;
    view.unknown_name.into_inner()
}

/// Returns the number by which a draft's premises know a name. It is never 0.
fn hash_of_look(look: &str) -> u64 {
    let [a, b, c, d, e, f, g, h, ..]: [u8; 32] = Sha256::digest(look).into();
    u64::from_le_bytes([a, b, c, d, e, f, g, h]).max(1)
}

/// Returns that number for a name in ASCII. Other names need Unicode's tables, on which the state machine must not depend.
pub fn hash_of_ascii_name(name: &str) -> Option<u64> {
    name.is_ascii().then(|| hash_of_look(&names::look(name)))
}

/// Returns that number for the author of a form whose session has `kept` a name, or `None` if it takes rules of text to tell.
///
/// The state machine calls this, so its results must never change.
pub fn hash_of_posted_name(form: &Params, kept: &str) -> Option<u64> {
    let given = shout::given_name(form);
    let name = if given.is_empty() { kept } else { &given };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b" .,-_'".contains(&byte);
    let is_kept_as_it_is =
        name.bytes().all(is_plain) && name.len() <= shout::USERNAME_BYTES_MAX && name.trim() == name;
    hash_of_ascii_name(name).filter(|_| is_kept_as_it_is)
}

/// The message of a repeated execution. Neither a mark nor a new user's id decides whether one is stored.
fn stored(mut executed: Executed) -> Result<v1::MessageStored, Fallback> {
    match executed.facts.pop().and_then(|fact| fact.kind) {
        Some(Kind::MessageStored(message)) => Ok(message),
        _ => Err(Fallback::Refused),
    }
}

/// A view that notes what an execution reads.
struct RecordingView<'a> {
    writer: &'a Writer,
    rows: &'a DraftRows<'a>,
    forum: Option<&'a v1::ForumStored>,
    drafts_refusals: bool,
    lacks_older_names: bool,
    /// How many more authors than the rows show are assumed to precede the writer.
    later: Cell<usize>,
    message_read: Cell<u32>,
    name: OnceCell<(u64, NameHolders)>,
    unknown_name: OnceCell<String>,
}

impl<'a> RecordingView<'a> {
    fn new(writer: &'a Writer, rows: &'a DraftRows<'a>) -> Self {
        Self {
            writer,
            rows,
            forum: rows.window.forum(),
            drafts_refusals: false,
            lacks_older_names: false,
            later: Cell::default(),
            message_read: Cell::default(),
            name: OnceCell::new(),
            unknown_name: OnceCell::new(),
        }
    }

    /// A new user stands in with an id that repeats `digit`.
    fn execute(&self, call: &Call, digit: u32, later: usize) -> Result<Executed, Fallback> {
        self.later.set(later);
        match self.writer {
            Writer::Robot => execute(call, Session::default(), self),
            Writer::Known(session) => execute(call, Session::of(Some(session)), self),
            Writer::New { user_digits } => {
                let user_id = (0..*user_digits).fold(0, |id, _| id * 10 + digit);
                let session = v1::SessionRecord { user_id, ..Default::default() };
                execute(call, Session::of(Some(&session)), self)
            }
        }
    }

    /// Takes the text out of a message. A new user's id is wherever a second stand-in changes it, whatever the author has typed.
    fn text_of(
        &self,
        call: &Call,
        message: &mut v1::MessageStored,
        later: usize,
    ) -> Result<v1::DraftText, Fallback> {
        let (text, html) = (std::mem::take(&mut message.text), std::mem::take(&mut message.html));
        let Writer::New { user_digits } = *self.writer else {
            return Ok(v1::DraftText { text, html, user_offsets: Vec::new() });
        };
        let other = stored(self.execute(call, 2, later)?)?;
        debug_assert!(
            other.text == text && other.html.len() == html.len(),
            "a user's id is only in the markup"
        );
        let differing = (0..).zip(html.bytes().zip(other.html.bytes())).filter(|(_, (one, two))| one != two);
        let user_offsets = differing.map(|(offset, _)| offset).step_by(user_digits as usize).collect();
        Ok(v1::DraftText { text, html, user_offsets })
    }

    /// The writer's rank, and whether a message of theirs holds it.
    fn rank(&self, holders: &NameHolders) -> (usize, bool) {
        let listed = holders.authors().len();
        let rank = match self.writer {
            Writer::Robot => holders.rank(None),
            Writer::Known(session) => holders.rank(Some(session.user_id)),
            Writer::New { .. } => listed,
        };
        (rank.min(RANK_MAX), rank < listed)
    }

    fn spare_ranks(&self) -> usize {
        match self.name.get().map(|(_, holders)| self.rank(holders)) {
            Some((rank, false)) => SPARE_RANKS.min(RANK_MAX - rank),
            _ => 0,
        }
    }

    fn premises(self, call: &Call) -> v1::Premises {
        let (name, holders) = self.name.into_inner().unwrap_or_default();
        let premises = v1::Premises {
            as_of: self.rows.as_of,
            creates_message: call.message_id.is_some(),
            open_message: call.open_message.map_or(0, |id| id.get()),
            message_read: self.message_read.get(),
            name,
            name_holders: holders.to_wire(),
            ..Default::default()
        };
        match self.writer {
            Writer::Robot => premises,
            Writer::New { user_digits } => v1::Premises { user_digits: *user_digits, ..premises },
            Writer::Known(session) => v1::Premises {
                user_id: session.user_id,
                session_name: session.name.clone(),
                session_latitude: session.latitude.clone(),
                session_longitude: session.longitude.clone(),
                ..premises
            },
        }
    }
}

impl WriteView for RecordingView<'_> {
    type Error = Fallback;

    fn forum(&self) -> Option<&v1::ForumStored> {
        self.forum
    }

    fn is_subscriber(&self, user: u32) -> bool {
        matches!(self.writer, Writer::Known(_)) && self.rows.window.is_subscriber(user)
    }

    fn message(&self, id: u32) -> Result<Option<Arc<Row>>, Fallback> {
        // The id that stands in for a new user may be that of the row's author.
        if matches!(self.writer, Writer::New { .. }) {
            return Err(Fallback::NoRow);
        }
        self.message_read.set(id);
        (self.rows.message)(id)
    }

    /// Only the writer's rank matters, so this lists as many strangers as precede the writer. No user has the id 0.
    fn authors_named(&self, name: &str) -> Result<Vec<Option<u32>>, Fallback> {
        if self.name.get().is_none() && !self.lacks_older_names && !self.rows.window.knows_name(name) {
            self.unknown_name.get_or_init(|| name.to_owned());
            return Err(Fallback::NoNames);
        }
        let (_, holders) = self.name.get_or_init(|| {
            let look = names::look(name);
            (hash_of_look(&look), self.rows.window.holders_of(&look))
        });
        Ok(vec![Some(0); self.rank(holders).0 + self.later.get()])
    }

    /// Never asked: under today's rules saying the same again is another message.
    fn was_said(&self, _: &str, _: &str, _: u64, _: u32) -> bool {
        false
    }
}
