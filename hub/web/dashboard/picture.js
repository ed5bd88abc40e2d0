// Draws the live picture of a cluster: its hubs, its volunteers, the archive, and the copies of one forum.
// Pure functions turn the hub's summary into a scene, which is then drawn. The demonstration page loads this file too,
// so `hub/local/src/demo/page.rs` must serve all that it imports.
import { isolated, serviceOf } from './words.js';

/**
 * @typedef {import('./types.js').Summary} Summary
 * @typedef {import('./types.js').Forum} Forum
 * @typedef {import('./types.js').Peer} Peer
 * @typedef {keyof typeof ICONS} Icon
 * @typedef {{ kind: 'elected' | 'gained' | 'lost', id: number }} Change The id is a hub's if it was elected, and else a peer's.
 * @typedef {{ summary: Summary, forum: Forum | null }} Snapshot
 * @typedef {Snapshot & { changes: Change[] }} Situation
 * @typedef {{ text: string, icon: Icon, look: string }} Tag
 * @typedef {{ hubs: Box[], volunteers: Box[], moves: { from: string, to: string }[] }} Scene
 */

/**
 * A hub, a peer or a group of peers.
 * @typedef {object} Box
 * @property {string} key
 * @property {Icon} icon
 * @property {string} name
 * @property {string} state
 * @property {string[]} looks The names of its styles. The first one tells its health.
 * @property {Tag[]} tags
 * @property {number | null} [hub] The hub to which it is connected.
 * @property {Box[]} [anchors]
 * @property {string[]} [dots] The health of each peer of a group.
 */

/** A move often takes less than a second, so a change stays marked for this long. */
const CHANGE_VISIBLE_MS = 8000;
/** With more volunteers than this, those without a special role are drawn as dots. */
const NAMED_MAX = 8;

const ICONS = {
  hub: 'M3 4h18v7H3zM3 13h18v7H3zM7 7.5h.1M7 16.5h.1',
  volunteer: 'M5 5h14v11H5zM2 19h20',
  storage: 'M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0',
  away: 'M20 14A8.5 8.5 0 1 1 10 4a7 7 0 0 0 10 10z',
  down: 'M6 6l12 12M18 6L6 18',
  leader: 'M5 19L3 7l5 4 4-7 4 7 5-4-2 12z',
  copy: 'M3 4h18v12H11l-5 5v-5H3z',
  archive: 'M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4',
  link: 'M1 18c12 0 10-12 22-12',
};

/** @type {Record<string, string>} */
const ARCHIVE_TAGS = {
  current: 'Archive', starting: 'Archive starting', behind: 'Archive behind', away: 'Older archive', full: 'Archive full',
};

/** @param {Summary} summary */
const leaderOf = (summary) => (summary.health?.quorum === false ? null : summary.leader);

/** @type {(changes: Change[], kind: Change['kind'], id: number) => boolean} */
const hasChange = (changes, kind, id) => changes.some((change) => change.kind === kind && change.id === id);

/**
 * @param {Snapshot} before
 * @param {Snapshot} after
 * @returns {Change[]}
 */
export function changesBetween(before, after) {
  /** @type {Change[]} */
  const changes = [];
  const leader = leaderOf(after.summary);
  if (leader !== null && leader !== leaderOf(before.summary)) {
    changes.push({ kind: 'elected', id: leader });
  }

  if (before.forum && before.forum.forum === after.forum?.forum) {
    for (const id of new Set([...before.forum.replicas, ...after.forum.replicas])) {
      if (!before.forum.replicas.includes(id)) changes.push({ kind: 'gained', id });
      if (!after.forum.replicas.includes(id)) changes.push({ kind: 'lost', id });
    }
  }
  return changes;
}

/**
 * @param {Peer} peer
 * @param {Summary} summary
 */
function healthOf(peer, summary) {
  const hub = summary.hubs.find((one) => one.hub === peer.connected_to_hub);
  if (peer.suspended_ms > 0) return { look: 'limited', state: 'Suspended' };
  if (!hub) return { look: 'away', state: 'Away' };
  if (!hub.reachable) return { look: 'away', state: 'Lost its hub' };
  const { text, tone } = serviceOf(peer);
  return { look: tone === 'good' ? 'well' : 'limited', state: text };
}

/**
 * Says what a peer has of the chosen forum.
 * @param {Peer} peer
 * @param {Situation} situation
 * @returns {Tag | null}
 */
function copyTag(peer, { summary, forum, changes }) {
  /** @type {(text: string, look: string) => Tag} */
  const tag = (text, look) => ({ text, look, icon: 'copy' });
  const id = peer.peer;
  if (!forum) return null;
  if (forum.joining.includes(id)) return tag('Copy arriving', 'faint');
  if (!forum.replicas.includes(id)) return hasChange(changes, 'lost', id) ? tag('Moved away', 'faint') : null;
  if (!forum.live.includes(id) || healthOf(peer, summary).look === 'away') return tag('Copy offline', 'faint');
  return tag(hasChange(changes, 'gained', id) ? 'New copy' : 'Copy', 'copy');
}

/**
 * @param {Peer} peer
 * @param {Situation} situation
 * @returns {Box}
 */
function peerBox(peer, situation) {
  const { look, state } = healthOf(peer, situation.summary);
  const copy = copyTag(peer, situation);
  const tags = copy ? [copy] : [];
  const archive = situation.summary.archive.copies.find((one) => one.peer === peer.peer);
  if (archive && archive.condition in ARCHIVE_TAGS) {
    tags.push({ text: ARCHIVE_TAGS[archive.condition], icon: 'archive', look: archive.condition === 'current' ? 'archive' : 'faint' });
  }

  const looks = [look];
  if (copy?.look === 'copy') looks.push('holder');
  if (copy && hasChange(situation.changes, 'gained', peer.peer)) looks.push('changed');

  const box = { key: `p${peer.peer}`, looks, tags };
  if (peer.anchor_of !== null) {
    return { ...box, icon: 'storage', name: 'Built-in storage', state: look === 'well' ? '' : state };
  }
  const name = peer.name || `Volunteer ${peer.peer}`;
  return { ...box, icon: look === 'away' ? 'away' : 'volunteer', name, state, hub: look === 'away' ? null : peer.connected_to_hub };
}

/**
 * @param {import('./types.js').Hub} hub
 * @param {Peer[]} peers
 * @param {Situation} situation
 * @returns {Box}
 */
function hubBox({ hub, reachable }, peers, situation) {
  const anchors = peers.filter((peer) => peer.anchor_of === hub).map((peer) => peerBox(peer, situation));
  /** @type {Box} */
  const box = { key: `h${hub}`, icon: 'hub', name: `Hub ${hub}`, state: 'Running', looks: ['well'], tags: [], anchors };
  const leader = leaderOf(situation.summary);
  if (!reachable) return { ...box, icon: 'down', state: 'Not answering', looks: ['down'] };
  if (leader === null) return { ...box, state: 'Waiting for a leader', looks: ['limited'] };

  if (leader === hub) {
    const isNew = hasChange(situation.changes, 'elected', hub);
    box.tags.push({ text: isNew ? 'New leader' : 'Leader', icon: 'leader', look: 'leader' });
    box.looks.push('leader');
    if (isNew) box.looks.push('changed');
  }
  return box;
}

/**
 * Names the volunteers that hold the forum or the archive, and groups the others by their hub.
 * @param {Box[]} boxes
 * @returns {Box[]}
 */
function grouped(boxes) {
  if (boxes.length <= NAMED_MAX) return boxes;

  const holders = boxes.filter((box) => box.tags[0]?.icon === 'copy');
  const keepers = boxes.filter((box) => box.tags[0]?.icon === 'archive');
  const named = new Set([...holders, ...keepers].slice(0, Math.max(NAMED_MAX, holders.length)));
  const others = boxes.filter((box) => !named.has(box));
  const hubs = [...new Set(others.map((box) => box.hub))].sort((a, b) => (a ?? Infinity) - (b ?? Infinity));

  const groups = hubs.map(/** @returns {Box} */ (hub) => {
    const members = others.filter((box) => box.hub === hub);
    if (members.length === 1) return members[0];

    const dots = members.map((box) => box.looks[0]);
    const limited = dots.filter((look) => look === 'limited').length;
    const group = { key: `group${hub}`, name: `${dots.length} ${named.size ? 'more' : 'volunteers'}`, tags: [], hub, dots };
    if (hub === null) return { ...group, icon: 'away', state: 'Away', looks: ['away'] };
    return { ...group, icon: 'volunteer', state: limited ? `Connected, ${limited} taking no new forums` : 'Connected', looks: ['well'] };
  });
  return [...boxes.filter((box) => named.has(box)), ...groups];
}

/**
 * Lists the copies that are on their way, or have just arrived.
 * @param {Situation} situation
 */
function movesOf({ summary, forum, changes }) {
  if (!forum) return [];

  const arrived = forum.replicas.filter((id) => hasChange(changes, 'gained', id));
  const left = changes.findLast(({ kind, id }) => kind === 'lost' && !forum.replicas.includes(id));
  return [...forum.joining, ...arrived].flatMap((target) => {
    const migration = summary.migrations.find((one) => one.forum === forum.forum && one.target === target);
    const source = migration?.replaces ?? left?.id ?? forum.primary;
    return source === target ? [] : [{ from: `p${source}`, to: `p${target}` }];
  });
}

/**
 * @param {Situation} situation
 * @returns {Scene}
 */
export function sceneOf(situation) {
  // The hub lists peers by their health, but a box should keep its place when its health changes.
  const peers = situation.summary.peers.filter((peer) => peer.state !== 'removed').sort((a, b) => a.peer - b.peer);
  const volunteers = grouped(peers.filter((peer) => peer.anchor_of === null).map((peer) => peerBox(peer, situation)));

  const leftOut = situation.summary.peers_left_out;
  if (leftOut) {
    volunteers.push({ key: 'unlisted', icon: 'volunteer', name: `${leftOut} more`, state: 'Not shown here', looks: ['away'], tags: [] });
  } else if (!volunteers.length) {
    volunteers.push({ key: 'none', icon: 'volunteer', name: 'No volunteers', state: 'They appear here when they join', looks: ['away'], tags: [] });
  }
  return { hubs: situation.summary.hubs.map((hub) => hubBox(hub, peers, situation)), volunteers, moves: movesOf(situation) };
}

/**
 * Gives the text equivalent of a scene, with one line for each box.
 * @param {Scene} scene
 */
export function wordsOf(scene) {
  /** @type {(name: string, box: Box) => string} */
  const line = (name, box) => {
    const facts = [box.state || 'Connected', ...box.tags.map((tag) => tag.text)];
    return `${name}${box.hub ? ` at hub ${box.hub}` : ''}: ${facts.join(', ').toLowerCase()}.`;
  };
  return [
    ...scene.hubs.map((hub) => line(hub.name, hub)),
    ...scene.hubs.flatMap((hub) => hub.anchors?.map((anchor) => line(`${hub.name}’s built-in storage`, anchor)) ?? []),
    ...scene.volunteers.map((box) => line(isolated(box.name), box)),
  ];
}

/**
 * @param {string} tag
 * @param {string} className
 * @param {...(Node | string)} children
 */
function html(tag, className, ...children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

/**
 * @param {string} tag
 * @param {Record<string, string>} attributes
 * @param {...Node} children
 */
function svg(tag, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

/** @param {Icon} name */
const drawIcon = (name) => svg('svg', { class: 'picture-icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: ICONS[name] }));

/**
 * @param {Box} box
 * @returns {HTMLElement}
 */
function drawBox(box) {
  const name = html('bdi', 'picture-name', box.name);
  name.title = box.name;

  const node = html('div', 'picture-node', drawIcon(box.icon), html('div', 'picture-label', name, html('div', 'picture-state', box.state)));
  node.dataset.key = box.key;
  node.classList.add(...box.looks.map((look) => `is-${look}`));
  node.append(...box.tags.map((tag) => html('span', `picture-tag is-${tag.look}`, drawIcon(tag.icon), tag.text)));
  if (box.anchors) node.append(...box.anchors.map(drawBox));
  if (box.dots) node.append(html('div', 'picture-dots', ...box.dots.map((look) => html('span', `picture-dot is-${look}`))));
  return node;
}

/**
 * Measures a box. Lines meet it at (x, y), on the side that faces the other column, and `outward` points away from it.
 * @param {HTMLElement} stage
 * @param {string} key
 */
function measure(stage, key) {
  const node = stage.querySelector(`[data-key="${key}"]`);
  if (!node) return null;

  const origin = stage.getBoundingClientRect();
  const { left, right, top, width, height } = node.getBoundingClientRect();
  const outward = node.closest('.picture-hubs') ? 1 : -1;
  return { x: (outward > 0 ? right : left) - origin.left, y: top + height / 2 - origin.top, width, height, outward };
}

/**
 * Draws the connections and moves between boxes that the browser has laid out.
 * @param {HTMLElement} stage
 * @param {Scene} scene
 */
function drawLines(stage, scene) {
  /** @typedef {{ x: number, y: number, outward: number }} End */
  const bend = stage.clientWidth * 0.08;
  /** @type {(a: End, b: End) => string} */
  const curve = (a, b) => `M${a.x} ${a.y}C${a.x + a.outward * bend} ${a.y} ${b.x + b.outward * bend} ${b.y} ${b.x} ${b.y}`;
  const paths = [];

  for (let at = 1; at < scene.hubs.length; at++) {
    const pair = scene.hubs.slice(at - 1, at + 1);
    const [upper, lower] = pair.map((hub) => measure(stage, hub.key));
    if (!upper || !lower) continue;
    const isBroken = pair.some((hub) => hub.looks.includes('down'));
    const d = `M${upper.x - upper.width / 2} ${upper.y + upper.height / 2}V${lower.y - lower.height / 2}`;
    paths.push(svg('path', { class: isBroken ? 'picture-link is-broken' : 'picture-link', d }));
  }

  for (const volunteer of scene.volunteers) {
    const from = measure(stage, volunteer.key);
    const to = measure(stage, `h${volunteer.hub}`);
    if (from && to) paths.push(svg('path', { class: 'picture-link', d: curve(from, to) }));
  }

  for (const move of scene.moves) {
    const from = measure(stage, move.from);
    const to = measure(stage, move.to);
    if (!from || !to) continue;
    const head = to.outward * 11;
    paths.push(svg('path', { class: 'picture-move', d: curve(from, { ...to, x: to.x + head }) }));
    paths.push(svg('path', { class: 'picture-arrow', d: `M${to.x} ${to.y}l${head} -7v14z` }));
  }
  return paths;
}

/**
 * @param {Snapshot} snapshot
 * @param {string} title
 */
function legendOf({ summary, forum }, title) {
  /** @type {[Icon, string][]} */
  const entries = [
    ['leader', 'Leader: orders messages'],
    ['archive', summary.archive.on ? 'Archive: encrypted backup' : 'The archive is off'],
    ['link', 'Connection'],
  ];
  if (forum) entries.unshift(['copy', `Copy of ${isolated(title)}`]);
  return entries;
}

/**
 * Builds the picture's elements, and returns a function that shows a scene in them.
 * @param {HTMLElement} container
 * @returns {(scene: Scene, entries: [Icon, string][]) => void}
 */
function createCanvas(container) {
  const hubs = html('div', 'picture-column picture-hubs');
  const volunteers = html('div', 'picture-column');
  const lines = svg('svg', { class: 'picture-lines' });
  const headings = ['Hubs serve the chat', 'Volunteers store it'].map((text) => html('div', 'picture-heading', text));
  const stage = html('div', 'picture-stage', ...headings, hubs, volunteers, lines);
  stage.setAttribute('role', 'img');
  stage.setAttribute('aria-label', 'Hubs, volunteers and their connections. The same follows in words.');

  const legend = html('div', 'picture-legend');
  const words = html('ul', '');
  container.replaceChildren(html('div', 'picture', stage, legend, html('details', 'picture-words', html('summary', '', 'In words'), words)));

  /** @type {Scene} */
  let shown = { hubs: [], volunteers: [], moves: [] };
  let fingerprint = '';
  const redrawLines = () => lines.replaceChildren(...drawLines(stage, shown));
  new ResizeObserver(redrawLines).observe(stage);

  return (scene, entries) => {
    // Drawing the same scene again would restart its animation.
    const next = JSON.stringify([scene, entries]);
    if (next === fingerprint) return;
    fingerprint = next;
    shown = scene;

    hubs.replaceChildren(...scene.hubs.map(drawBox));
    volunteers.replaceChildren(...scene.volunteers.map(drawBox));
    legend.replaceChildren(...entries.map(([icon, text]) => html('span', '', drawIcon(icon), text)));
    words.replaceChildren(...wordsOf(scene).map((line) => html('li', '', line)));
    redrawLines();
  };
}

/**
 * @param {HTMLElement} container
 * @returns {{ update(summary: Summary, forum: Forum | null, forumTitle: string): void }}
 */
export function createPicture(container) {
  const show = createCanvas(container);
  /** @type {Snapshot | null} */
  let latest = null;
  /** @type {Change[]} */
  let changes = [];
  let title = '';

  function draw() {
    if (latest) show(sceneOf({ ...latest, changes }), legendOf(latest, title));
  }

  /** @param {Change[]} fresh */
  function mark(fresh) {
    if (!fresh.length) return;
    changes.push(...fresh);
    setTimeout(() => {
      changes = changes.filter((change) => !fresh.includes(change));
      draw();
    }, CHANGE_VISIBLE_MS);
  }

  return {
    update(summary, forum, forumTitle) {
      if (forum?.forum !== latest?.forum?.forum) changes = changes.filter((change) => change.kind === 'elected');
      if (latest) mark(changesBetween(latest, { summary, forum }));
      latest = { summary, forum };
      title = forumTitle;
      draw();
    },
  };
}
