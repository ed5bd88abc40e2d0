// Puts the page together: one part is shown at a time, and each is told of every change while it is.
import { follow } from './api.js';
import { h } from './dom.js';
import { explore, repository } from './papers.js';
import { invitation, people, registration } from './people.js';
import { talk } from './talk.js';

const [tabs, main, standing, alone] = ['tabs', 'main', 'standing', 'alone'].map((id) => document.getElementById(id));
const talking = talk(() => show(state));
const parts = {
  People: people((id) => {
    select('Chats');
    talking.chat(id);
  }),
  Repository: repository(),
  Explore: explore(),
  Chats: talking,
};
const { form, fill } = registration('Connect');
const welcome = h('section', { className: 'welcome' }, h('h2', {}, 'Welcome'),
  h('p', {}, 'Share papers with colleagues, and talk to them. Everything is kept on this machine; colleagues get copies of your papers from here.'),
  h('div', { className: 'card' }, h('h3', {}, 'With an invitation'),
    h('p', { className: 'dim' }, 'Only the members of your circle see you and your papers.'), invitation()),
  h('div', { className: 'card' }, h('h3', {}, 'Without one'),
    h('p', { className: 'dim' }, 'Everybody who uses the same hubs sees your name, your fields, and the list of your papers.'), form));

let state = null;
let shown = 'People';

function select(name) {
  shown = name;
  if (state) show(state);
}

const buttons = Object.keys(parts).map((name) => {
  const button = h('button', { type: 'button' }, name);
  button.addEventListener('click', () => select(name));
  return button;
});
tabs.append(...buttons);
const CHATS = Object.keys(parts).indexOf('Chats');

function show(next) {
  state = next;
  const registered = Boolean(state.profile.name);
  tabs.hidden = !registered;
  for (const button of buttons) {
    if (button.textContent === shown) button.setAttribute('aria-current', 'page');
    else button.removeAttribute('aria-current');
  }
  const there = state.hubs.filter((hub) => !hub.trouble);
  const online = state.people.filter((person) => person.online).length;
  const hasNews = talking.news(state, shown === 'Chats');
  buttons[CHATS].toggleAttribute('data-news', hasNews);
  // Without a name it does not connect, and there is nothing wrong with that.
  const standings = [
    there.length ? 'connected' : 'not connected',
    (there.length > 0 || online > 0) && `${online} ${online === 1 ? 'colleague' : 'colleagues'} online`,
    hasNews && 'new messages',
  ];
  standing.textContent = registered ? standings.filter(Boolean).join(' · ') : '';
  standing.dataset.state = there.length ? 'connected' : 'offline';
  alone.hidden = !registered || there.length > 0;
  alone.textContent = `No hub is connected: ${state.hubs.map((hub) => `${hub.address} (${hub.trouble})`).join(', ')}.`
    + ' This device tries again by itself. Until then, what you write goes only to colleagues whom it reaches directly.';
  document.title = hasNews ? 'New messages – My device' : 'My device';
  const part = registered ? parts[shown] : { element: welcome, show: fill };
  if (main.firstElementChild !== part.element) main.replaceChildren(part.element);
  return part.show(state);
}

// What came while nobody looked at the page is looked at now.
document.addEventListener('visibilitychange', () => state && !document.hidden && show(state));

follow(show);
