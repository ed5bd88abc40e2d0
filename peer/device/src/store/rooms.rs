//! Conversations. A part in one and the entries it speaks of change together, or not at all.

use std::collections::BTreeMap;

use loop_device_proto::core::DeviceId;

use super::{
    database::Store,
    error::StoreError,
    history::{self, Arrived, History},
    things::{self, Kind},
};
use crate::{
    room::{Conversation, Due, Entry, RoomId},
    vault::Mark,
};

impl Store {
    /// What a conversation is called on the disk.
    fn mark(&self, id: &RoomId) -> Mark {
        things::mark(&self.vault, Kind::Room, &id.to_string())
    }

    /// All conversations.
    pub fn rooms(&self) -> Vec<(RoomId, Conversation)> {
        self.rooms.lock().iter().map(|(id, room)| (*id, room.clone())).collect()
    }

    /// One of them.
    pub fn room(&self, id: &RoomId) -> Option<Conversation> {
        self.rooms.lock().get(id).cloned()
    }

    /// In how many the owner takes part.
    pub fn rooms_of_owner(&self) -> usize {
        self.rooms.lock().values().filter(|room| room.is_owners()).count()
    }

    /// The conversations of which something is true.
    pub fn rooms_where(&self, is_true: impl Fn(&Conversation) -> bool) -> Vec<RoomId> {
        self.rooms.lock().iter().filter(|(_, room)| is_true(room)).map(|(id, _)| *id).collect()
    }

    /// For each conversation, whom there is something to tell of those who are there. What the others have said is forgotten.
    pub fn to_tell(&self, is_there: impl Fn(&DeviceId) -> bool) -> Vec<(RoomId, Vec<(DeviceId, Due)>)> {
        let due = |(id, room): (&RoomId, &mut Conversation)| {
            room.forget_absent(&is_there);
            (*id, room.to_tell().into_iter().filter(|(other, _)| is_there(other)).collect())
        };
        self.rooms.lock().iter_mut().map(due).collect()
    }

    /// Forgets what other devices have said that they have, so that each of them is due for an exchange.
    pub fn ask_all_again(&self) {
        self.rooms.lock().values_mut().for_each(|room| room.forget_absent(|_| false));
    }

    /// Forgets conversations in which the owner takes no part until there are no more than `most`: first those in which nothing has
    /// happened for longest.
    pub fn forget_rooms(&self, most: usize) -> Result<(), StoreError> {
        let mut rooms = self.rooms.lock();
        let others = rooms.iter().filter(|(_, room)| !room.is_owners());
        let others: BTreeMap<Mark, RoomId> = others.map(|(id, _)| (self.mark(id), *id)).collect();
        let Some(over) = others.len().checked_sub(most).filter(|over| *over > 0) else { return Ok(()) };
        let mut connection = self.connection.lock();
        let oldest = things::oldest(&connection, Kind::Room)?;
        let gone: Vec<(Mark, RoomId)> = oldest
            .into_iter()
            .filter_map(|mark| others.get(&mark).map(|id| (mark, *id)))
            .take(over)
            .collect();
        let transaction = connection.transaction()?;
        for (mark, _) in &gone {
            things::remove(&transaction, Kind::Room, mark)?;
            transaction.prepare_cached("DELETE FROM history WHERE room = ?")?.execute([mark])?;
        }
        transaction.commit()?;
        gone.iter().for_each(|(_, id)| drop(rooms.remove(id)));
        Ok(())
    }

    /// Changes a conversation without reading or adding entries. `None`: there is no such conversation.
    pub fn change_room<T>(
        &self,
        id: &RoomId,
        new: Option<Conversation>,
        change: impl FnOnce(&mut Conversation) -> T,
    ) -> Result<Option<T>, StoreError> {
        self.change_history(id, new, |room, _| Ok(Some((change(room), Vec::new()))))
    }

    /// Changes a conversation, which begins as `new` if there is none. What `change` returns with new entries is true on the disk before
    /// anybody hears of it. `None`: there is no such conversation, or `change` has returned none, and nothing has changed.
    pub fn change_history<T>(
        &self,
        id: &RoomId,
        new: Option<Conversation>,
        change: impl FnOnce(&mut Conversation, &History<'_>) -> Result<Option<(T, Vec<Entry>)>, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let mut rooms = self.rooms.lock();
        let known = rooms.get(id);
        let Some(mut room) = known.cloned().or(new) else { return Ok(None) };
        let (mut connection, mark) = (self.connection.lock(), self.mark(id));
        let history = History { connection: &connection, vault: &self.vault, room: mark };
        let Some((result, entries)) = change(&mut room, &history)? else { return Ok(None) };
        if !entries.is_empty() || known.is_none_or(|kept| !room.is_kept_by(kept)) {
            let transaction = connection.transaction()?;
            things::put(&transaction, &self.vault, Kind::Room, &id.to_string(), &room)?;
            for entry in &entries {
                history::insert(&transaction, &self.vault, &mark, entry, None)?;
            }
            transaction.commit()?;
        }
        rooms.insert(*id, room);
        Ok(Some(result))
    }

    /// The last `most` entries in the history's order, or those before the one with the number `before`.
    pub fn newest(&self, id: &RoomId, before: Option<i64>, most: usize) -> Result<Vec<Arrived>, StoreError> {
        History { connection: &self.connection.lock(), vault: &self.vault, room: self.mark(id) }
            .newest(before, most)
    }

    /// The entry that has arrived last, wherever its place is.
    pub fn last_arrived(&self, id: &RoomId) -> Result<Option<Arrived>, StoreError> {
        History { connection: &self.connection.lock(), vault: &self.vault, room: self.mark(id) }
            .last_arrived()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::room::{Body, Charter};

    #[test]
    fn what_strangers_begin_drives_out_what_strangers_have_begun_and_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path(), None).unwrap();
        let me = DeviceId([9; 32]);
        let chats = [1, 2, 3, 4, 5].map(|n| Charter::of_two(me, DeviceId([n; 32])));
        let begin = |n: usize, says: bool| {
            let change = |room: &mut Conversation, _: &History<'_>| {
                let said = says.then(|| room.say(Body::Text("hello".into()), 0, |_| String::new()).unwrap());
                Ok(Some(((), said.into_iter().collect())))
            };
            store
                .change_history(&chats[n].id(), Some(Conversation::new(me, chats[n].clone())), change)
                .unwrap();
            // Each is changed in a millisecond of its own.
            std::thread::sleep(std::time::Duration::from_millis(2));
        };
        (0..5).for_each(|n| begin(n, n == 0));
        begin(1, true);
        store.forget_rooms(2).unwrap();
        let left = |store: &Store| chats.each_ref().map(|chat| store.room(&chat.id()).is_some());
        assert_eq!(left(&store), [true, true, false, true, true]);
        drop(store);
        let store = Store::open(folder.path(), None).unwrap();
        assert_eq!(left(&store), [true, true, false, true, true]);
        assert_eq!(store.newest(&chats[1].id(), None, 9).unwrap().len(), 1);
    }
}
