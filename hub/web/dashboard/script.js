// The operators' page: this hub tells it how all are as that changes, and it shows it. What is shown is always text and never markup: peers
// are called what strangers have called them. What its buttons order can be taken back by others.

const AGAIN = 1000; // milliseconds until this hub is asked again that did not answer
const SILENT_FOR = 12_000; // it tells something every five seconds
const FORUMS_EVERY = 10_000; // milliseconds between two looks at the list of forums, and at what is planned
const TITLES_FOR = 60_000; // milliseconds until a title is asked for again
const NEWS_MAX = 50;
const PATIENCE = 10_000; // milliseconds an answer may take
// Those a hub works long for are asked for seldom.
const PAUSE_FACTOR = 50;

const byId = (id) => document.getElementById(id);
const say = (id, text) => {
  if (byId(id).textContent !== text) byId(id).textContent = text;
};
const count = (number, one, many = `${one}s`) => `${number.toLocaleString()} ${number === 1 ? one : many}`;

async function ask(path, more = {}) {
  const answer = await fetch(path, { ...more, signal: AbortSignal.timeout(PATIENCE) });
  if (answer.status === 401) location.reload(); // the session is over: the hub shows where to log in
  if (!answer.ok) throw new Error((await answer.text()).trim() || `the hub answers ${answer.status}`);
  return answer.json();
}

function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  while (bytes >= 1024 && unit < units.length - 1) [bytes, unit] = [bytes / 1024, unit + 1];
  return `${unit && bytes < 10 ? bytes.toFixed(1) : Math.round(bytes)} ${units[unit]}`;
}

function lasting(ms) {
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86_400)} days`;
}

// What stands between backticks is to be typed.
const sentence = (text) => text.split('`').map((part, at) => {
  if (at % 2 === 0) return part;
  const code = document.createElement('code');
  code.textContent = part;
  return code;
});

function newRow(key, labels) {
  const row = document.createElement('tr');
  row.dataset.key = key;
  labels.forEach((label, at) => {
    const cell = document.createElement(at === 0 ? 'th' : 'td');
    if (at === 0) cell.scope = 'row';
    cell.dataset.label = label;
    row.append(cell);
  });
  return row;
}

// A cell is a text, or a text with what it is like, or buttons: what each says, what it says to who does not see its row, what it does.
function write(cell, value) {
  const { text = '', like = '', acts = [] } = typeof value === 'object' ? value : { text: value };
  if (acts.length) {
    if (!cell.firstElementChild) cell.textContent = '';
    while (cell.children.length > acts.length) cell.lastElementChild.remove();
  } else if (cell.textContent !== text) {
    cell.textContent = text;
  }
  acts.forEach(([says, means, act], at) => {
    const button = cell.children[at] ?? cell.appendChild(document.createElement('button'));
    button.type = 'button';
    button.onclick = act;
    button.setAttribute('aria-label', `${says} ${means}`);
    if (button.textContent !== says) button.textContent = says;
  });
  if (cell.className !== like) cell.className = like;
}

// Rows that stay are not made anew, so that whoever uses the keyboard stays where they are.
function fill(id, rows) {
  const table = byId(id);
  const [body] = table.tBodies;
  const labels = [...table.tHead.rows[0].cells].map((cell) => cell.textContent);
  const known = new Map([...body.rows].map((row) => [row.dataset.key, row]));
  const next = rows.map(([key, ...cells]) => {
    const row = known.get(String(key)) ?? newRow(key, labels);
    cells.forEach((cell, at) => write(row.cells[at], cell));
    return row;
  });
  if (next.length !== body.rows.length || next.some((row, at) => row !== body.rows[at])) {
    const focused = document.activeElement;
    body.replaceChildren(...next);
    if (body.contains(focused)) focused.focus();
  }
  table.hidden = rows.length === 0;
}

const names = new Map(); // of peers
const named = (peer) => (names.get(peer) ? `p${peer} ${names.get(peer)}` : `p${peer}`);

/** @type {Map<number, {title: string, askedAt: number, pending?: Promise<void>}>} */
const titles = new Map();
/** @param {number} forum */
const titled = (forum) => `f${forum} ${titles.get(forum)?.title ?? ''}`.trimEnd();

/**
 * Asks for the titles that are new or old. The hub may have to ask peers, so this can take seconds.
 * @param {{forum: number | null}[]} rows
 * @returns {Promise<boolean>} whether it waited for any, also for one that another table had asked for
 */
async function fetchTitles(rows) {
  const now = Date.now();
  const isStale = (/** @type {number} */ forum) => now - (titles.get(forum)?.askedAt ?? 0) > TITLES_FOR;
  const forums = [...new Set(rows.flatMap(({ forum }) => forum ?? []))];
  const wanted = forums.filter(isStale);
  if (wanted.length) {
    const pending = ask(`/api/titles?forums=${wanted}`).catch(() => ({})).then((found) => {
      // A title must not change the direction of the text around it.
      for (const forum of wanted) titles.set(forum, { title: (found[forum] ?? '').replace(/\p{Bidi_Control}/gu, ''), askedAt: now });
    });
    for (const forum of wanted) titles.set(forum, { title: titles.get(forum)?.title ?? '', askedAt: now, pending });
  }
  return (await Promise.all(forums.flatMap((forum) => titles.get(forum)?.pending ?? []))).length > 0;
}

function showHubs({ hubs, answered_by: own }) {
  fill('hubs', hubs.map((hub) => [
    hub.hub,
    `h${hub.hub} ${hub.http}`,
    hub.role,
    hub.hub === own ? 'this hub' : { text: hub.reachable ? 'yes' : 'NO', like: hub.reachable ? '' : 'bad' },
    hub.rtt_us === null ? (hub.hub === own ? '' : 'not known') : `${Math.round(hub.rtt_us / 1000)} ms`,
    progress(hub),
    clock(hub),
    { text: hub.free_bytes === null ? 'not known' : size(hub.free_bytes), like: hub.is_short_of_disk ? 'bad' : '' },
    hub.version || 'not known',
  ]));
}

/**
 * The cell that says how far the leader's log has reached a hub's disk.
 * @param {{lag: number | null, replicating: boolean | null}} hub
 * @returns {string | {text: string, like: string}}
 */
function progress({ lag, replicating }) {
  const behind = lag ? `${count(lag, 'entry', 'entries')} behind` : '';
  if (replicating === false) return { text: ['NOT replicating', behind].filter(Boolean).join(', '), like: 'bad' };
  return lag === null ? 'not known' : behind || 'up to date';
}

function clock({ clock_ahead_ms: ahead }) {
  if (ahead === null) return 'not known';
  if (Math.abs(ahead) < 1000) return 'correct';
  return `${lasting(Math.abs(ahead))} ${ahead > 0 ? 'ahead' : 'behind'}`;
}

function health(peer) {
  const bad = (text) => ({ text, like: 'bad' });
  if (peer.state === 'removed') return 'removed';
  if (peer.suspended_ms > 0) return bad(`suspended for ${lasting(peer.suspended_ms)} more: ${peer.breach}`);
  if (peer.copied) return bad('a second machine has a copy of its folder: loop-peer reset-identity there');
  if (peer.connected_to_hub === null) {
    const away = `away for ${lasting(peer.away_ms ?? 0)}`;
    return peer.forums > 0 ? bad(away) : away;
  }
  if (peer.is_short_of_disk) return bad('its disk is nearly full: it gets no more forums');
  const there = `connected to h${peer.connected_to_hub}`;
  if (peer.state !== 'active') return `${there}, ${peer.state}`;
  return { text: peer.proven ? there : `${there}, on probation`, like: 'good' };
}

// What can be said to a peer, by its state.
const ORDERS = {
  active: { Pause: 'paused', Drain: 'draining' },
  paused: { Resume: 'active', Drain: 'draining' },
  draining: { Resume: 'active' },
};

async function order(path, what) {
  let refusal = '';
  try {
    await ask(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(what) });
  } catch (error) {
    refusal = error.message;
  }
  say('refusal', refusal);
  if (refusal) byId('refusal').scrollIntoView({ block: 'nearest' });
  [planDue, due] = [0, 0];
  await look();
}

const orders = ({ peer, state }) => Object.entries(ORDERS[state] ?? {}).map(([says, next]) => [says, named(peer), () => {
  const moves = `Have other peers take over all that ${named(peer)} holds? Resume ends it.`;
  if (next !== 'draining' || confirm(moves)) order('/api/peer', { peer, state: next });
}]);

function showPeers({ peers, peers_left_out: leftOut }) {
  names.clear();
  peers.forEach((peer) => names.set(peer.peer, peer.name));
  fill('peers', peers.map((peer) => [
    peer.peer,
    named(peer.peer),
    peer.owner || '–',
    health(peer),
    peer.connected_to_hub === null ? '–' : `${count(peer.requests_per_minute, 'request')} a minute`,
    { acts: [[`${count(peer.forums, 'forum')}, primary of ${peer.primaries}`, `(${named(peer.peer)})`, () => list({ peer: peer.peer })]] },
    peer.joining ? count(peer.joining, 'forum') : '–',
    peer.free_bytes === null ? '–' : `${size(peer.free_bytes)}, uses ${size(peer.disk_bytes)}`,
    { text: '–', acts: orders(peer) },
  ]));
  const none = peers.length ? '' : 'None has joined yet. The command hubctl invite makes a code with which one can.';
  byId('peers-hint').hidden = !peers.length;
  say('peers-more', leftOut ? `${count(leftOut, 'more peer')}: hubctl peers lists all.` : none);
}

function showMoves({ migrations, more_migrations: more }) {
  fill('moves', migrations.map((move) => [
    move.invitation,
    titled(move.forum),
    move.replaces === null ? `one more: ${named(move.target)}` : `${named(move.replaces)} → ${named(move.target)}`,
    move.stage,
    copied(move),
    move.waits_for,
  ]));
  say('moves-more', more ? 'There are more: hubctl migrations lists them.' : migrations.length ? '' : 'No forum is being moved.');
}

function copied({ bytes_done: done, bytes_total: total }) {
  if (total > 0) return `${Math.floor((Math.min(done, total) * 100) / total)} % of ${size(total)}`;
  return done > 0 ? size(done) : '–';
}

let planDue = 0;

async function showPlan() {
  if (Date.now() < planDue) return;
  planDue = Date.now() + FORUMS_EVERY;
  // Without a leader there is none, and the page says so at its head.
  const plan = await ask('/api/plan').catch(() => ({ steps: [], blocked: [] }));
  await fetchTitles([...plan.steps, ...plan.blocked]);
  const way = ({ peer, replaces }) => (replaces === null ? named(peer) : `${named(replaces)} → ${named(peer)}`);
  const why = ({ obstacles, others }) => [
    ...obstacles.map((obstacle) => `${named(obstacle.peer)} ${obstacle.why}`),
    ...(others ? [`${others} more cannot`] : []),
  ].join(', ') || 'there is no other peer';
  fill('plan', [
    ...plan.steps.map((step) => [
      `${step.forum} ${step.what} ${step.peer}`, titled(step.forum), step.what, way(step), step.held_back ? 'later' : 'now', step.why,
    ]),
    ...plan.blocked.map((blocked) => [
      `${blocked.forum} ${blocked.needs}`, titled(blocked.forum), blocked.needs, '–', { text: 'cannot be done', like: 'bad' }, why(blocked),
    ]),
  ]);
  byId('planned').hidden = !plan.steps.length && !plan.blocked.length;
  say('plan-more', plan.steps_left_out || plan.blocked_total > plan.blocked.length ? 'There is more: hubctl plan lists it.' : '');
  const ripe = plan.steps.filter((step) => !step.held_back);
  byId('carry-out').hidden = !plan.by_hand || !ripe.length;
  byId('carry-out').onclick = () => order('/api/plan', { steps: ripe.map(({ forum, what, peer, replaces }) => ({ forum, what, peer, replaces })) });
}

function showEvidence({ evidence, more_evidence: more }) {
  byId('wrong').hidden = !evidence.length;
  fill('evidence', evidence.map((found) => [
    `${found.peer} ${found.forum} ${found.rule} ${found.details}`,
    named(found.peer),
    found.forum === null ? '–' : titled(found.forum),
    found.details ? `${found.rule}: ${found.details}` : found.rule,
    found.against.map(named).join(', ') || '–',
    found.proven ? { text: 'suspended', like: 'bad' } : 'open: nobody can tell yet who is right',
    found.times.toLocaleString(),
    new Date(found.at_ms).toLocaleString(),
  ]));
  say('evidence-title', more ? 'Wrong answers of peers, the newest' : 'Wrong answers of peers');
}

let last = null; // what was told last

function showNews(summary) {
  const now = new Date().toLocaleTimeString();
  const news = last ? happened(last, summary, named) : [];
  last = summary;
  if (!news.length) return;
  const place = byId('news');
  if (!place.dataset.any) place.replaceChildren();
  place.dataset.any = 'yes';
  place.prepend(...news.map((text) => Object.assign(document.createElement('p'), { textContent: `${now}  ${text}` })));
  while (place.children.length > NEWS_MAX) place.lastElementChild.remove();
}

// Nobody but browsers knows it.
function moved({ hub, readers, kept, refused }) {
  const all = hub + readers + kept;
  const share = (bytes) => `${Math.round((100 * bytes) / all)} %`;
  const thrownAway = refused ? `, and ${size(refused)} that other readers gave were false and thrown away` : '';
  return all > 0
    ? [`${size(all)} of pictures and films in browsers of this hub: ${share(readers)} from other readers, ${share(hub)} from hubs, `
      + `${share(kept)} kept from before${thrownAway} (as browsers say)`]
    : [];
}

/** @param {Record<string, number | null> | null} storage */
function showStorage(storage) {
  if (!storage) return;
  const room = (bytes) => (bytes === null ? '' : `, with ${size(bytes)} left`);
  const { unreachable_forums: forums, unreachable_files: files } = storage;
  const away = forums + files > 0 ? `${size(storage.unreachable_bytes)} in ${count(forums, 'forum')} and ${count(files, 'file')}` : 'nothing';
  say('storage', `On anchors: ${size(storage.anchor_bytes)}${room(storage.anchor_room_bytes)}. ` +
    `Only at volunteers: ${size(storage.volunteer_only_bytes)}${room(storage.volunteer_room_bytes)}. Out of reach now: ${away}.`);
  byId('storage').className = forums + files > 0 ? 'bad' : '';
}

function showOutbox({ outbox, backup_age_ms: age, cost_of_loss: cost }) {
  say('loss', cost ? `${cost[0].toUpperCase()}${cost.slice(1).replaceAll('`', '')}.` : '');
  const waiting = outbox && `${count(outbox.for_mail, 'notification')} for mail and ${outbox.for_webhooks.toLocaleString()} for webhooks are waiting.`;
  say('mail', outbox ? `${outbox.sends_mail ? 'This hub has a mail server.' : 'This hub sends no mail, because it has no --smtp-url.'} ${waiting}` : '');
  say('backup', age === null ? 'No verified backup is known. Make one with hubctl backup.' : `The last verified backup is ${lasting(age)} old.`);
  byId('backup').className = age === null ? 'bad' : '';
}

let sitesDue = 0;

async function showSites() {
  if (Date.now() < sitesDue) return;
  sitesDue = Date.now() + FORUMS_EVERY;
  const found = await ask('/api/sites').catch((error) => say('sites-more', `The sites cannot be listed now: ${error.message}`));
  if (!found) return;
  fill('sites', found.sites.map((site) => [
    site.id, site.name.replace(/\p{Bidi_Control}/gu, ''), site.id, site.desk ? 'support desk' : 'public chat', site.owner ?? '–', site.forums.toLocaleString(),
    site.confined ? 'trusted peers' : 'any peer', site.mail ? 'on' : 'off',
  ]));
  say('sites-more', found.more ? 'There are more: hubctl site list has them all.' : found.sites.length ? '' : 'Nobody has made a site yet.');
}

function show(summary) {
  const { health: told, hubs, leader } = summary;
  const problems = told?.problems ?? [];
  const verdict = !told?.ready ? 'NOT SERVING' : problems.length ? 'Serving, but not all is well' : 'All is well';
  say('standing', leader === null ? `${verdict}; no hub leads` : `${verdict}; h${leader} ${told?.quorum ? 'leads' : 'led last'}`);
  byId('standing').className = problems.length || !told?.ready ? 'bad' : 'good';
  document.title = problems.length ? `(${problems.length}) Hubs` : 'Hubs';
  const list = byId('problems');
  if (list.dataset.told !== problems.join('\n')) {
    list.dataset.told = problems.join('\n');
    list.replaceChildren(...problems.map((problem) => {
      const item = document.createElement('li');
      item.append(...sentence(problem));
      return item;
    }));
  }
  const reached = hubs.filter((hub) => hub.reachable).length;
  say('figures', [
    `${reached} of ${count(hubs.length, 'hub')} reached`, `${count(summary.connected_peers, 'peer')} connected`, count(summary.forums, 'forum'),
    `${count(summary.sessions, 'session')} of visitors`, `${count(summary.open_tasks, 'message')} waiting for a peer`,
    ...(summary.moved ? moved(summary.moved) : []),
  ].join(' · '));
  showPeers(summary);
  showHubs(summary);
  showMoves(summary);
  showEvidence(summary);
  showOutbox(summary);
  showStorage(summary.storage);
  showNews(summary);
}

// Which forums are shown: `{ after, peer, unhealthy }`, or `{ name }`.
let wish = {};
let due = 0;

function list(next) {
  wish = next;
  due = 0;
  return showForums();
}

function read({ name, ...which }) {
  if (name) return ask('/api/forum', { method: 'POST', body: new URLSearchParams({ name }) });
  return ask(`/api/forums?${new URLSearchParams(which)}`);
}

async function showForums() {
  const [asked, since] = [wish, Date.now()];
  if (since < due) return;
  due = Infinity;
  let said = '';
  let found = { forums: [], more: false };
  try {
    found = await read(asked);
  } catch (error) {
    said = error.message;
  }
  if (asked !== wish) return; // something else was asked for meanwhile
  due = Date.now() + Math.max(FORUMS_EVERY, (Date.now() - since) * PAUSE_FACTOR);
  const showRows = () => fill('forums', found.forums.map((forum) => [
    forum.forum,
    titled(forum.forum),
    forum.key ?? '–',
    holders(forum),
    live(forum),
    forum.tasks_per_minute.toLocaleString(),
    forum.reads_per_minute.toLocaleString(),
    forum.open_tasks.toLocaleString(),
    forum.epoch.toLocaleString(),
    { acts: [['Move', `f${forum.forum}`, () => offerMove(forum)], ['Move back', `f${forum.forum}`, () => order('/api/reverse', { forum: forum.forum })]] },
  ]));
  showRows();
  const kind = asked.unhealthy ? 'Forums with too few copies, or that may lack messages' : asked.busiest ? 'Busiest forums' : 'All forums';
  const which = asked.peer ? `Forums on ${named(asked.peer)}` : kind;
  const page = `${which}${asked.after ? `, after f${asked.after}` : ''}${found.forums.length ? '' : ': none'}`;
  say('shown', said || (asked.name ? 'The forum of that name' : page));
  byId('next').hidden = !found.more || Boolean(asked.busiest);
  byId('next').onclick = () => list({ ...asked, after: found.forums.at(-1).forum });
  if (await fetchTitles(found.forums) && asked === wish) showRows();
}

// From one of those that have it to one that could.
function offerMove({ forum, replicas, joining }) {
  const free = last.peers.filter(({ peer, state, connected_to_hub: hub }) => state === 'active' && hub !== null && ![...replicas, ...joining].includes(peer));
  if (!free.length) {
    const others = last.peers_left_out ? ' The command hubctl forum move takes the others, too.' : '';
    say('refusal', `None of the peers that are shown can take f${forum}: each is away, is paused, or has it already.${others}`);
    byId('refusal').scrollIntoView({ block: 'nearest' });
    return;
  }
  const offer = (id, peers) => byId(id).replaceChildren(...peers.map((peer) => new Option(named(peer), peer)));
  offer('move-from', replicas);
  offer('move-to', free.map(({ peer }) => peer));
  say('move-title', `Move ${titled(forum)}`);
  const dialog = byId('move');
  dialog.returnValue = '';
  dialog.onclose = () => {
    const [from, to] = ['move-from', 'move-to'].map((id) => Number(byId(id).value));
    if (dialog.returnValue === 'move') order('/api/move', { forum, from, to });
  };
  dialog.showModal();
}

function holders({ primary, replicas, joining }) {
  const others = replicas.filter((peer) => peer !== primary);
  return [primary, ...others].map(named).concat(joining.map((peer) => `${named(peer)} (being copied)`)).join(', ');
}

function live({ live: copies, replicas_wanted: wanted, below_for_ms: below, has_gap: hasGap }) {
  const text = `${copies.length} of ${wanted}${below === null ? '' : ` for ${lasting(below)}`}${hasGap ? '; may lack messages' : ''}`;
  return below === null && !hasGap ? text : { text, like: 'bad' };
}

byId('find').addEventListener('submit', (event) => {
  event.preventDefault();
  list({ name: byId('name').value });
});
byId('all').addEventListener('click', () => list({}));
byId('busiest').addEventListener('click', () => list({ busiest: 1 }));
byId('short').addEventListener('click', () => list({ unhealthy: 1 }));

async function tell(summary) {
  show(summary);
  const showTitles = async () => (await fetchTitles([...summary.migrations, ...summary.evidence])) && show(last);
  await Promise.all([showPlan(), showForums(), showSites(), showFigures(), showTitles()]);
}

const lost = (error) => {
  byId('standing').className = 'bad';
  say('standing', `This hub does not answer (${error.message}). What is shown below is out of date.`);
};

const look = () => ask('/api/summary').then(tell).catch(lost);

let heard = null; // by which the hub tells
let waits = 0; // a timer

function follow() {
  heard?.close();
  clearTimeout(waits);
  if (document.hidden) return; // nobody looks at a page in the background
  const stream = new EventSource('/api/live');
  heard = stream;
  // Why, a question finds out: the hub may be gone, or the session over, or too many pages are open.
  const isOver = async () => {
    stream.close();
    clearTimeout(waits);
    await look();
    if (heard === stream) waits = setTimeout(follow, AGAIN);
  };
  stream.onerror = isOver;
  stream.onmessage = ({ data }) => {
    clearTimeout(waits);
    waits = setTimeout(isOver, SILENT_FOR);
    tell(JSON.parse(data)).catch(lost);
  };
}

document.addEventListener('visibilitychange', follow);
follow();
