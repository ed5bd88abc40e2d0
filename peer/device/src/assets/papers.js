// Papers: one's own, and those of others.
import { act, complain, file, read, send } from './api.js';
import { button, bytes, field, h, replace, rows } from './dom.js';

const about = (paper, ...more) =>
  h('div', { className: 'about' },
    h('h3', {}, paper.title || paper.file_name),
    h('p', {}, [paper.author, paper.keywords, bytes(paper.size)].filter(Boolean).join(' · ')),
    paper.abstract ? h('p', {}, paper.abstract) : null,
    ...more);

async function save(paper) {
  try {
    const address = URL.createObjectURL(await file(`papers/${paper.hash}`));
    h('a', { href: address, download: paper.file_name }).click();
    setTimeout(() => URL.revokeObjectURL(address), 60000);
  } catch (error) {
    complain(error.message);
  }
}

function editor() {
  const form = h('form', { method: 'dialog' },
    field('Title', 'title', { maxLength: 250 }),
    field('Authors', 'author', { maxLength: 250 }),
    field('Keywords', 'keywords', { maxLength: 250 }),
    field('Abstract, up to 900 characters', 'abstract', { maxLength: 900, rows: 5 }),
    h('button', { value: 'save' }, 'Save'),
    h('button', { value: '', className: 'plain' }, 'Cancel'));
  const dialog = h('dialog', {}, h('h2', {}, 'About this paper'), form);
  let paper;
  dialog.addEventListener('close', () => {
    // Each is one line: what was copied from a PDF has more.
    const said = [...new FormData(form)].map(([name, text]) => [name, text.replace(/\s+/g, ' ').trim()]);
    if (dialog.returnValue) act('PUT', `papers/${paper.hash}`, Object.fromEntries(said));
  });
  const edit = (which) => {
    paper = which;
    for (const name of ['title', 'author', 'keywords', 'abstract']) form.elements[name].value = which[name];
    dialog.returnValue = '';
    dialog.showModal();
  };
  return { dialog, edit };
}

export function repository() {
  const { dialog, edit } = editor();
  const list = h('ul', { className: 'list' });
  const status = h('p', { className: 'dim', role: 'status' });
  const part = h('progress', { max: 1, value: 0, hidden: true, 'aria-label': 'What is added' });
  const files = h('input', { type: 'file', multiple: true, id: 'files' });
  files.addEventListener('change', async () => {
    const refused = [];
    part.hidden = false;
    for (const one of [...files.files]) {
      status.textContent = `Adding ${one.name}…`;
      const why = await send(`papers?name=${encodeURIComponent(one.name)}`, one, (done) => { part.value = done; });
      if (why) refused.push(`${one.name}: ${why}`);
    }
    part.hidden = true;
    status.textContent = '';
    files.value = '';
    complain(refused.join('; '));
  });
  const element = h('section', {},
    h('h2', {}, 'Repository'),
    h('form', {}, h('label', {}, 'Add papers and talks. They stay on this device, and colleagues get copies from it.', files)),
    status, part, list, dialog);
  const show = (state) => {
    const papers = state.papers.map((paper) => h('li', {},
      about(paper, state.delisted.includes(paper.hash) && h('p', { className: 'refusal' }, 'The hubs’ operator has taken this paper off the lists.'),
        state.unlisted.includes(paper.hash) && h('p', { className: 'refusal' },
          'Colleagues do not see this paper, because the hubs have no room to list it. It is listed when others are deleted.')),
      button('Edit', `edit-${paper.hash}`, () => edit(paper), { className: 'plain' }),
      button('Save file', `save-${paper.hash}`, () => save(paper), { className: 'plain' }),
      button('Delete', `delete-${paper.hash}`, () => {
        if (confirm(`Delete “${paper.title}” from this device? Copies that colleagues have stay.`)) act('DELETE', `papers/${paper.hash}`);
      }, { className: 'plain' })));
    replace(list, papers.length ? papers : h('li', { className: 'empty' },
      'Nothing here yet. What you add is listed for colleagues at once, with the title, authors and keywords that stand in the PDF.'));
  };
  return { element, show };
}

export function explore() {
  const list = h('ul', { className: 'list' });
  const query = h('input', { type: 'search', id: 'query' });
  let state;
  let asked = 0; // how often it was searched: an earlier answer may come later
  const show = async (next = state) => {
    state = next;
    asked += 1;
    const mine = asked;
    const found = await read(`network?query=${encodeURIComponent(query.value)}`).catch((error) => complain(error.message));
    if (!found || mine !== asked) return;
    const names = new Map(state.people.map((person) => [person.id, person.label]));
    const papers = rows(found.papers, (listed) => row(listed, names), found.more);
    replace(list, papers.length ? papers : h('li', { className: 'empty' },
      query.value.trim() ? 'Nothing found.' : 'No papers yet. What colleagues add to their repositories is listed here.'));
  };
  const row = ({ paper, holders, available, here }, names) => {
    const wanted = state.downloads.find((one) => one.paper.hash === paper.hash);
    const who = available ? `From ${holders.map((id) => names.get(id) ?? 'somebody').join(', ')}` : 'Nobody who has it is online now';
    const state_of = here ? h('span', { className: 'dim' }, 'In your repository')
      : wanted ? progress(wanted)
        : button('Get a copy', `get-${paper.hash}`, () => act('PUT', `downloads/${paper.hash}`), { disabled: !available });
    return h('li', { className: available || here ? '' : 'away' }, about(paper, h('p', {}, who)), state_of);
  };
  query.addEventListener('input', () => show());
  const element = h('section', {}, h('h2', {}, 'Explore'),
    h('form', { role: 'search' }, h('label', {}, 'Title, author, topic or colleague', query)), list);
  element.querySelector('form').addEventListener('submit', (event) => event.preventDefault());
  return { element, show };
}

const progress = ({ paper, done, from, trouble }) => h('span', { className: 'row' },
  h('progress', { max: paper.size || 1, value: done, 'aria-label': `Copy of ${paper.title}` }),
  h('span', { className: 'dim' }, from.length ? `${Math.floor((100 * done) / (paper.size || 1))} %`
    : trouble ?? 'waiting for a colleague who has it'),
  button('Cancel', `cancel-${paper.hash}`, () => act('DELETE', `downloads/${paper.hash}`), { className: 'plain' }));
