// Whose device this is, and colleagues.
import { act, read } from './api.js';
import { button, device, field, h, matches, replace, rows } from './dom.js';

export function registration(label = 'Save') {
  const form = h('form', { className: 'profile' },
    field('Your name', 'name', { required: true, maxLength: 90, autocomplete: 'name' }),
    field('Your fields, for example “hydrology, sediment”', 'topics', { maxLength: 250 }),
    field('E-mail (optional), shown to whoever asks', 'email', { type: 'email', maxLength: 190, autocomplete: 'email' }),
    h('button', {}, label));
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    const { name, topics, email } = Object.fromEntries(new FormData(form));
    await act('PUT', 'profile', { name, topics, contact: { email } });
  });
  const fill = ({ profile, circle }) => {
    // In a circle, the name is that of the invitation.
    form.elements.name.readOnly = circle;
    if (form.contains(document.activeElement)) return;
    [form.elements.name.value, form.elements.topics.value] = [profile.name, profile.topics];
    form.elements.email.value = profile.contact.email;
  };
  return { form, fill };
}

/** The form into which the link of an invitation is pasted. */
export function invitation() {
  const join = h('button', {}, 'Join the circle');
  const form = h('form', { className: 'profile' },
    field('Link of your invitation', 'invitation', { required: true, maxLength: 2000, spellcheck: false }), join);
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    join.disabled = true;
    if (await act('PUT', 'circle', { invitation: form.elements.invitation.value })) form.reset();
    join.disabled = false;
  });
  return form;
}

// What opens the device's folder. It is typed twice: nobody finds out what somebody has typed by mistake.
function passphrase() {
  const typed = { type: 'password', required: true, minLength: 8, maxLength: 250, autocomplete: 'new-password' };
  const remove = button('Remove the passphrase', 'no-passphrase', () => act('PUT', 'passphrase', { passphrase: '' }));
  const form = h('form', {},
    field('New passphrase', 'passphrase', typed), field('Repeat it', 'again', typed), h('button', {}, 'Set passphrase'), remove);
  const { passphrase: first, again } = form.elements;
  form.addEventListener('input', () => {
    again.setCustomValidity(again.value === first.value ? '' : 'The two passphrases are different');
  });
  const facts = h('p', { className: 'dim' });
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    if (await act('PUT', 'passphrase', { passphrase: first.value })) form.reset();
  });
  const fill = ({ locked }) => {
    remove.hidden = !locked;
    facts.textContent = locked
      ? 'loop-device asks for your passphrase when it starts. Nobody can read your papers and conversations without it, nor can you.'
      : 'Your papers and conversations are encrypted, but the key is stored beside them: anybody with a copy of the folder can read'
        + ' everything. A passphrase prevents that.';
  };
  return { element: h('details', {}, h('summary', {}, 'Passphrase of this device'), facts, form), fill };
}

export function people(chat) {
  const { form, fill } = registration();
  const lock = passphrase();
  const list = h('ul', { className: 'list' });
  const query = h('input', { type: 'search' });
  const contacts = new Map();
  const audience = h('p', { className: 'dim' });
  const ownKey = h('p', { className: 'dim' });
  const joining = h('summary');
  let state;
  const contact = async (id) => {
    contacts.set(id, 'asking…');
    show();
    const told = await read(`people/${id}`).catch((error) => ({ email: error.message }));
    contacts.set(id, told.email || 'no e-mail address given');
    show();
  };
  const show = (next = state) => {
    state = next;
    fill(state);
    lock.fill(state);
    audience.textContent = state.circle ? 'You are in a closed circle: only its members see you and your papers.'
      : 'Everybody who uses your hubs sees you and your papers, and anybody can take any name.';
    ownKey.textContent = `Colleagues know this one as ${device(state.id)}.`;
    joining.textContent = state.circle ? 'Use another invitation' : 'Join a closed circle';
    const colleagues = state.people.filter((person) => !person.banned);
    const found = colleagues.filter((person) => matches(query.value, person.name, person.topics));
    found.sort((a, b) => b.online - a.online || a.name.localeCompare(b.name));
    const people = rows(found, (person) => h('li', { className: person.online ? '' : 'away' },
      h('div', { className: 'about' },
        h('h3', { className: person.online ? 'there' : 'gone' }, person.label),
        h('p', {}, [person.topics, person.online ? `${person.papers} ${person.papers === 1 ? 'paper' : 'papers'}` : 'away', device(person.id),
          contacts.get(person.id)].filter(Boolean).join(' · '))),
      button('Show e-mail', `mail-${person.id}`, () => contact(person.id), { className: 'plain', disabled: !person.online }),
      button('Chat', `chat-${person.id}`, () => chat(person.id))));
    const hubs = state.hubs.map((hub) => hub.address).join(', ');
    replace(list, people.length ? people : h('li', { className: 'empty' }, colleagues.length ? 'Nobody found.'
      : state.circle ? 'Nobody else has joined yet. The hubs’ operator invites colleagues.'
        : `Nobody yet. Colleagues appear here once they run loop-device with one of your hubs (${hubs}).`));
  };
  query.addEventListener('input', () => show());
  const element = h('section', {}, h('h2', {}, 'People'), audience,
    h('label', {}, 'Name or topic', query), list,
    h('details', {}, h('summary', {}, 'What colleagues see of you'), ownKey, form),
    h('details', {}, joining, h('p', { className: 'dim' },
      'From then on, only the members of that circle see you and reach you. Your papers and conversations stay here.'), invitation()),
    lock.element);
  return { element, show };
}
