// Chats of two, and rooms.
import { act, complain, read } from './api.js';
import { button, device, field, h, linked, replace } from './dom.js';

// What a device tells of a conversation at once.
const ENTRIES = 200;

// Kept in the browser, so that what arrives while the page is closed is unread.
function loadSeen(own) {
  try {
    return new Map(JSON.parse(localStorage.getItem(`seen/${own}`)));
  } catch {
    return new Map();
  }
}

function storeSeen(own, seen) {
  try {
    localStorage.setItem(`seen/${own}`, JSON.stringify([...seen]));
  } catch {
    // Without storage, the marks last as long as the page.
  }
}

// `refresh` shows the whole page anew.
export function talk(refresh) {
  let state;
  let open = null;
  let before = null; // the part that is shown is what was said before this entry; the newest, if there is none
  let first = null; // of what is shown
  let shown = null; // room and part
  let asked = 0; // how often it was asked what was said: an earlier answer may come later
  let seen = null; // the newest entry of each conversation that was looked at in this browser
  const rooms = h('ul', { className: 'list' });
  const past = h('ul', { className: 'list' });
  const archive = h('details', {}, h('summary', {}, 'Archive'), past);
  const choice = h('fieldset', {});
  const create = h('form', {}, field('Name', 'name', { required: true, maxLength: 90 }), choice, h('button', {}, 'Create the room'));
  const pane = h('div', {});
  const title = h('h2', {});
  const facts = h('p', { className: 'dim' });
  const said = h('ol', { id: 'said' });
  const text = h('textarea', { name: 'text', rows: 2, 'aria-label': 'Message', placeholder: 'Write a message', maxLength: 4000 });
  const write = h('form', {}, h('label', {}, text), h('button', {}, 'Send'));
  const orders = h('div', { className: 'row' });
  const members = h('ul', { className: 'list members' });
  const newcomer = h('select', { 'aria-label': 'Colleague to add' });
  const add = h('form', {}, newcomer, h('button', {}, 'Add'), h('p', { className: 'dim' }, 'A new member can read all earlier messages.'));
  const roster = h('details', {}, h('summary', {}, 'Members'), members, add);
  const parts = h('div', { className: 'row' });
  const back = button('All conversations', 'back', () => {
    const left = open;
    open = null;
    refresh();
    element.querySelector(`[data-key="room-${left}"]`)?.focus();
  }, { className: 'plain back' });
  pane.append(back, title, facts, parts, said, write, orders, roster);

  const name = (id) => (id === state.id ? 'you' : state.people.find((person) => person.id === id)?.label ?? device(id));
  const other = (room) => room.members.find((id) => id !== state.id);
  const called = (room) => (room.of_two ? name(other(room)) : room.name);
  const isOver = (room) => room.deleted || [...room.left, ...room.removed].includes(state.id);
  const colleagues = () => state.people.filter((person) => !person.banned);
  const last = (room) => room.last?.number ?? 0; // in the order in which it came; a stranger's clock may say anything
  const isNew = (room) => last(room) > (seen.get(room.id) ?? 0) && room.last.author !== state.id;
  const online = (id) => id === state.id || state.people.some((person) => person.id === id && person.online);

  const turn = (to) => {
    before = to;
    show();
  };

  async function choose(id) {
    [open, before] = [id, null];
    await refresh();
    text.focus();
  }

  /**
   * Lists the other members, each with what keeps messages from them, and offers the colleagues who can be added.
   * @param {{ id: string, name: string, refusing: string[] }} room
   * @param {string[]} others
   */
  function listMembers(room, others) {
    const note = (id) => (room.refusing.includes(id) ? 'Does not take you for a member: it has not heard of you yet, needs an update, or must add you again.' : '');
    const remove = (id) => confirm(`Remove ${name(id)} from “${room.name}”? They keep what they have read.`)
      && act('DELETE', `rooms/${room.id}/members/${id}`);
    replace(members, others.map((id) => h('li', {},
      h('div', { className: 'about' }, h('h3', { className: online(id) ? 'there' : 'gone' }, name(id)), h('p', {}, note(id))),
      button('Remove', `expel-${room.id}-${id}`, () => remove(id), { className: 'plain' }))));
    const candidates = colleagues().filter(({ id }) => !others.includes(id));
    replace(newcomer, candidates.map(({ id, label }) => h('option', { value: id }, label)));
    add.hidden = !candidates.length;
  }

  function describe(room) {
    title.textContent = called(room);
    const others = room.members.filter((id) => id !== state.id && !room.left.includes(id));
    const who = others.map((id) => `${name(id)}${online(id) ? '' : ' (away)'}`).join(', ');
    const there = room.of_two && (room.revoked.length ? 'This device is revoked' : online(other(room)) ? 'Online' : 'Away: what you write waits here until they are online');
    const about = room.of_two ? `${there} · ${device(other(room))}`
      : `With ${who || 'nobody'} · made by ${name(room.creator)}`;
    const over = isOver(room);
    facts.textContent = room.deleted ? 'This room is deleted. What was said stays on your device.'
      : room.removed.includes(state.id) ? 'You were removed. What was said until then stays on your device.'
      : over ? 'You have left. What was said stays on your device.' : about;
    if (room.can_reopen) facts.textContent += ' The device that did this is banned now.';
    if (room.most && !over) {
      facts.textContent += `. Until you answer or press Keep, at most ${room.most} messages are stored here, and the conversation is deleted`
        + ' when many others begin conversations with you.';
    }
    const apart = room.refusing;
    if (apart.length && !over && !room.of_two) facts.textContent += `. See Members about ${apart.map(name).join(', ')}.`;
    write.hidden = over;
    roster.hidden = over || room.of_two;
    listMembers(room, others);
    // Each room has its own buttons: those of the one before would do the same to that one.
    const leave = button('Leave', `leave-${room.id}`,
      () => confirm(`Leave “${room.name}”?`) && act('POST', `rooms/${room.id}/leave`), { className: 'plain' });
    const remove = button('Delete the room', `remove-${room.id}`, () => confirm(`Delete “${room.name}” for everybody? They keep what was said.`)
      && act('DELETE', `rooms/${room.id}`), { className: 'plain' });
    const keep = button('Keep', `keep-${room.id}`, () => act('PUT', `rooms/${room.id}`), { className: 'plain' });
    const reopen = button('Reopen the room', `reopen-${room.id}`, () => act('PUT', `rooms/${room.id}/members/${state.id}`));
    const ofRoom = room.creator === state.id ? [leave, remove] : [leave];
    replace(orders, over ? [room.can_reopen && reopen] : [room.most ? keep : null, ...(room.of_two ? [] : ofRoom)]);
  }

  function entry({ author, at_ms, came_ms, body, sent, counts }) {
    if (!counts) return null;
    if (body.added) return h('li', { className: 'event' }, `${name(author)} added ${name(body.added)}`);
    if (body.reopened) return h('li', { className: 'event' }, `${name(author)} reopened the room without ${name(body.removed)}`);
    // Each member's device removes a banned one by itself, so its owner must not seem to have done it.
    if (state.people.some(({ id, banned }) => banned && id === body.removed)) {
      return h('li', { className: 'event' }, `${name(body.removed)} is banned by the operator, and was removed`);
    }
    if (body.removed) return h('li', { className: 'event' }, `${name(author)} removed ${name(body.removed)}`);
    if (body === 'left') return h('li', { className: 'event' }, `${name(author)} left`);
    if (body === 'deleted') return h('li', { className: 'event' }, `${name(author)} deleted the room`);
    const mine = author === state.id;
    // A message is dated after all that its author has seen, so one clock that is ahead would date all later ones.
    const when = new Date(Math.min(at_ms, came_ms)).toLocaleString([], { dateStyle: 'short', timeStyle: 'short' });
    const fate = sent ? 'sent' : 'waiting to be sent';
    const by = [mine ? '' : name(author), when, mine ? fate : ''].filter(Boolean).join(' · ');
    return h('li', { className: mine ? 'mine' : '' }, h('span', { className: 'by' }, by), ...linked(body.text));
  }

  async function show(next = state) {
    state = next;
    const sorted = [...state.rooms].sort((a, b) => last(b) - last(a));
    const row = (room) => h('li', {}, button(called(room), `room-${room.id}`, () => choose(room.id),
      { 'aria-current': room.id === open ? 'true' : null, 'aria-description': isNew(room) ? 'new messages' : null }));
    const [present, over] = [sorted.filter((room) => !isOver(room)), sorted.filter(isOver)];
    replace(rooms, present.length ? present.map(row) : h('li', { className: 'empty' }, 'No conversations yet. Press Chat beside somebody under People, or make a room.'));
    replace(past, over.map(row));
    archive.hidden = !over.length;
    const chosen = new Set([...choice.querySelectorAll(':checked')].map((box) => box.value));
    const people = colleagues().map((person) =>
      h('label', { className: 'choice' }, h('input', { type: 'checkbox', value: person.id, checked: chosen.has(person.id) }), ` ${person.label} `));
    replace(choice, [h('legend', { className: 'dim' }, 'Members'),
      ...(people.length ? people : [h('p', { className: 'dim' }, 'Nobody yet. Those who are listed under People can be chosen here.')])]);
    for (const box of choice.querySelectorAll('input')) box.checked = chosen.has(box.value);
    const room = state.rooms.find(({ id }) => id === open);
    pane.hidden = !room;
    element.classList.toggle('talking', Boolean(room));
    if (!room) return;
    describe(room);
    asked += 1;
    const mine = asked;
    const part = `rooms/${room.id}${before ? `?before=${before}` : ''}`;
    const entries = await read(part).catch((error) => complain(error.message));
    if (!entries || mine !== asked || room.id !== open) return;
    const isOther = part !== shown;
    const below = isOther || said.scrollHeight - said.scrollTop - said.clientHeight < 40;
    said.setAttribute('aria-live', isOther ? 'off' : 'polite'); // a screen reader reads what comes, and not all that was said
    [shown, first] = [part, entries[0]?.number];
    replace(parts, [
      entries.length === ENTRIES && button('Earlier messages', 'earlier', () => turn(first), { className: 'plain' }),
      before && button('Newest messages', 'newest', () => turn(null), { className: 'plain' }),
    ]);
    replace(said, entries.length ? entries.map(entry) : h('li', { className: 'event' }, before ? 'It began here.' : 'No messages yet.'));
    if (below) said.scrollTop = said.scrollHeight;
  }

  write.addEventListener('submit', async (event) => {
    event.preventDefault();
    const said = text.value;
    if (!said.trim()) return;
    // Before it is sent: what is typed meanwhile stays, and a second press sends nothing twice.
    [text.value, before] = ['', null];
    if (!await act('POST', `rooms/${open}`, { text: said })) text.value = `${said}${text.value}`;
  });
  text.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    write.requestSubmit();
  });
  add.addEventListener('submit', (event) => {
    event.preventDefault();
    act('PUT', `rooms/${open}/members/${newcomer.value}`);
  });
  create.addEventListener('submit', async (event) => {
    event.preventDefault();
    const members = [...choice.querySelectorAll(':checked')].map((box) => box.value);
    if (!members.length) {
      complain('Choose at least one member.');
      return;
    }
    const made = await act('POST', 'rooms', { name: create.elements.name.value, members });
    if (!made) return;
    create.reset();
    choose(made.id);
  });
  const element = h('section', { className: 'columns' },
    h('div', {}, h('h2', {}, 'Chats and rooms'), rooms, archive,
      h('details', {}, h('summary', {}, 'New room'), create)), pane);
  // Whether others have written where nobody has looked since.
  const news = (next, isShown) => {
    state = next;
    seen ??= loadSeen(state.id);
    const room = state.rooms.find(({ id }) => id === open);
    if (room && isShown && !document.hidden) storeSeen(state.id, seen.set(open, last(room)));
    return state.rooms.some(isNew);
  };
  const chat = async (id) => {
    const made = await act('PUT', `chats/${id}`);
    if (made) choose(made.id);
  };
  return { element, show, chat, news };
}
