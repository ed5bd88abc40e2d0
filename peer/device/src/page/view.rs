//! What the page is shown of a device.

use serde_json::{Value, json};

use crate::{
    device::Device,
    hubs::Listed,
    names,
    profile::Profile,
    room::{Change, Conversation, ENTRIES_UNANSWERED_MAX, RoomId, Standing},
    store::{Arrived, StoreError},
};

/// Entries of a conversation at once.
const ENTRIES_MAX: usize = 200;

/// Papers of others at once. There may be very many, and whoever looks for one more searches.
const PAPERS_MAX: usize = 200;

/// Looks at a device: everything but what was said and what others have.
pub fn overview(device: &Device, version: u64) -> Result<Value, StoreError> {
    let (people, circle) = (device.memory.people(), device.hubs.circle());
    let names = people.iter().map(|(id, (card, _))| (*id, card.name.as_str(), circle.admits(id)));
    let labels = names::labels(names, Profile::read(&device.store)?.name.as_str());
    let people = people.into_iter().map(|(id, (card, online))| {
        json!({
            "id": id,
            // The name, with what tells it from others.
            "label": labels.get(&id),
            // It is banned, or outside the circle.
            "banned": !circle.admits(&id),
            "name": String::from(card.name),
            "topics": String::from(card.topics),
            "online": online,
            // How many it has.
            "papers": device.hubs.papers_of(&id),
        })
    });
    let (downloads, hubs) = (device.downloads.progress(), device.hubs.standing());
    let rooms = device.store.rooms();
    let papers = device.library.papers()?;
    Ok(json!({
        "version": version,
        "id": device.keys.id(),
        "profile": Profile::read(&device.store)?,
        // The folder opens with a passphrase only.
        "locked": device.store.vault().is_locked(),
        "listens": device.listens,
        "hubs": hubs,
        "circle": circle.is_closed(),
        "delisted": device.hubs.delisted(),
        "people": people.collect::<Value>(),
        // Own papers for which no hub has room.
        "unlisted": device.hubs.unlisted(&papers),
        "papers": papers,
        "downloads": downloads,
        "rooms": rooms.iter().map(|(id, room)| room_view(device, id, room)).collect::<Result<Value, _>>()?,
    }))
}

/// Looks for papers that others have or had, in which all words are found: those that can be had now come first.
pub fn found(device: &Device, query: &str) -> Result<Value, StoreError> {
    let people = device.hubs.online();
    let mut found: Vec<Listed> = device.memory.papers().into_values().collect();
    found.retain(|Listed { paper, holders }| {
        let names: Vec<&str> =
            holders.iter().filter_map(|holder| Some(people.get(holder)?.name.as_str())).collect();
        paper.matches(query, &names.join(" "))
    });
    found.sort_by_cached_key(|Listed { paper, holders }| {
        (holders.is_empty(), paper.title.as_str().to_lowercase())
    });
    let more = found.len().saturating_sub(PAPERS_MAX);
    let view = |Listed { paper, holders }: Listed| -> Result<Value, StoreError> {
        let (available, here) = (!holders.is_empty(), device.library.paper(&paper.hash)?.is_some());
        // `here`: this device has it too.
        Ok(json!({ "paper": paper, "holders": holders, "available": available, "here": here }))
    };
    let papers = found.into_iter().take(PAPERS_MAX).map(view).collect::<Result<Value, _>>()?;
    // `more`: how many more there are.
    Ok(json!({ "papers": papers, "more": more }))
}

fn room_view(device: &Device, id: &RoomId, room: &Conversation) -> Result<Value, StoreError> {
    let (charter, roster) = (room.charter(), room.roster());
    let with = |standing| roster.with(standing).collect::<Vec<_>>();
    let mut members = [with(Standing::Member), with(Standing::Left)].concat();
    members.sort_unstable();
    let revoked: Vec<_> = members.iter().filter(|member| device.hubs.circle().is_banned(member)).collect();
    Ok(json!({
        "id": id,
        "name": charter.name.as_str(),
        "of_two": charter.is_of_two(),
        "creator": charter.creator,
        "term": room.hosting().term(),
        // With those who have left.
        "members": members,
        "left": with(Standing::Left),
        "removed": with(Standing::Removed),
        "revoked": revoked,
        // Members who do not take this device for one.
        "refusing": room.refusing().collect::<Vec<_>>(),
        "deleted": room.has_ended(),
        // A banned device has deleted it, or has removed this one.
        "can_reopen": device.talk.can_reopen(room),
        // So much of it is taken until the owner takes part in it; nothing if that is so.
        "most": (!room.is_owners()).then_some(ENTRIES_UNANSWERED_MAX),
        // The entry that has arrived last.
        "last": device.store.last_arrived(id)?.map(|arrived| entry_view(room, arrived)),
    }))
}

/// What was said last in a conversation, or before an entry, in the order that all members have.
pub fn said(device: &Device, id: &RoomId, before: Option<i64>) -> Result<Option<Vec<Value>>, StoreError> {
    let Some(room) = device.store.room(id) else { return Ok(None) };
    let newest = device.store.newest(id, before, ENTRIES_MAX)?;
    Ok(Some(newest.into_iter().map(|arrived| entry_view(&room, arrived)).collect()))
}

fn entry_view(room: &Conversation, Arrived { number, came_ms, entry }: Arrived) -> Value {
    json!({
        "number": number,
        // Another device has it too.
        "sent": room.is_sent(&entry),
        // False for a change of members that another one has overtaken.
        "counts": !room.roster().is_void(&entry),
        "author": entry.author,
        "at_ms": entry.at_ms,
        "came_ms": came_ms,
        "body": match Change::of(&entry.body) {
            Some(Change::Add(device)) => json!({ "added": device }),
            Some(Change::Remove(device)) => json!({ "removed": device }),
            Some(Change::Reopen { banned, .. }) => json!({ "removed": banned, "reopened": true }),
            _ => json!(entry.body),
        },
    })
}
