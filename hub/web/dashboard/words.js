// Turns numbers, ids and states into plain words. All functions are pure.

/**
 * @typedef {import('./types.js').Peer} Peer
 * @typedef {{ text: string, note?: string, tone?: 'good' | 'warn' | 'bad' | 'idle' }} Status
 */

/** @type {(number: number, one: string, many?: string) => string} */
export const count = (number, one, many = `${one}s`) => `${number.toLocaleString()} ${number === 1 ? one : many}`;

/** @param {string} text */
export const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/**
 * Keeps a stranger's text from changing the direction of the text around it.
 * @param {string} text
 */
export const isolated = (text) => `\u2068${text.replace(/\p{Bidi_Control}/gu, '')}\u2069`;

/** @param {number} ms */
export const dateAndTime = (ms) => new Date(ms).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** @param {number} bytes */
export function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  while (bytes >= 1024 && unit < units.length - 1) {
    bytes /= 1024;
    unit += 1;
  }
  return `${unit && bytes < 10 ? bytes.toFixed(1) : Math.round(bytes)} ${units[unit]}`;
}

/**
 * Returns a measured value as a person would say it.
 * @param {number} value
 * @param {string} unit It begins with a blank, or is empty.
 */
export function figure(value, unit) {
  if (unit === ' ms' && value >= 1000) return figure(value / 1000, ' s');
  if (value > 0 && value < 0.1) return `below ${(0.1).toLocaleString()}${unit}`;
  return value.toLocaleString(undefined, { maximumFractionDigits: value < 10 ? 1 : 0 }) + unit;
}

/**
 * Names a forum. Its hub knows a visitor's forum at a desk only by the site's name and a hash.
 * @param {number} forum
 * @param {string} [title]
 */
export function forumName(forum, title) {
  if (!title) return `Forum ${forum}`;
  const desk = /^(.*) \/~\w+$/s.exec(title)?.[1];
  return desk ? `${isolated(desk)}, conversation ${forum}` : isolated(title.replace(/ \/chat$/, ''));
}

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86_400)} days`;
}

/**
 * Names a peer. Its id is added if another one has the same name.
 * @param {Peer[]} peers
 * @param {number} id
 */
export function peerName(peers, id) {
  const peer = peers.find((one) => one.peer === id);
  if (peer && peer.anchor_of !== null) return `Hub ${peer.anchor_of}’s storage`;
  if (!peer?.name) return `Volunteer ${id}`;

  const hasNamesake = peers.some((other) => other !== peer && other.name === peer.name);
  return hasNamesake ? `${isolated(peer.name)} (p${id})` : isolated(peer.name);
}

/**
 * Makes a command of `hubctl` reach one hub, unless it names a hub already.
 * @param {string} command
 * @param {string} hubctl This replaces the program's name.
 */
export const withHubctl = (command, hubctl) => command.replace(/^hubctl(?= (?!--))/, () => hubctl);

/**
 * Removes the quoted name with which the hub follows a peer's id, as in `p3 "attic"`.
 * @param {string} sentence
 */
export const withoutQuotedNames = (sentence) => sentence.replace(/\b(p\d+) "(?:[^"\\]|\\.)*"/g, '$1');

/** These parts of a sentence are told apart: a name that is in place already, a command, an id such as h2, and a time. */
const PARTS = /\u2068.*?\u2069|`([^`]*)`|(?<=^|[ (])([hpf])(\d+)(?=$|[ ,;)'’]|[.:](?: |$))|(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) UTC/g;

/**
 * Rewrites a sentence that the hub has worded for a terminal. Ids stay as they are inside commands and host names.
 * @param {string} sentence
 * @param {{ peers: Peer[], titleOf: (forum: number) => string, hubctl: string }} known
 */
export function inPlainWords(sentence, { peers, titleOf, hubctl }) {
  return withoutQuotedNames(sentence).replace(PARTS, (part, command, kind, id, day, time) => {
    if (command) return `\`${withHubctl(command, hubctl)}\``;
    if (day) return dateAndTime(Date.parse(`${day}T${time}Z`));
    if (!kind) return part;
    if (kind === 'h') return `hub ${id}`;

    const name = kind === 'p' ? peerName(peers, Number(id)) : `“${titleOf(Number(id))}”`;
    // A backtick in a name would make the text behind it look like a command.
    return name.replaceAll('`', '\'');
  });
}

/**
 * Says what a connected peer does for the server. The hubs store an archive-only peer as paused, because it gets no forums.
 * @param {Peer} peer
 * @returns {Status}
 */
export function serviceOf(peer) {
  if (peer.is_short_of_disk) return { text: 'Disk full or failing', note: 'It takes nothing new.', tone: 'bad' };
  if (peer.state === 'paused' && !peer.archive_only) return { text: 'Paused', tone: 'warn' };
  if (peer.state !== 'draining') return { text: 'Connected', tone: 'good' };

  if (peer.forums || peer.joining) return { text: 'Draining', tone: 'warn' };
  if (peer.files_to_move) return { text: 'Draining', note: `It still has ${count(peer.files_to_move, 'file')} to hand over.`, tone: 'warn' };
  if (peer.keeps_archive) return { text: 'Draining', note: 'It keeps the archive until another machine has it.', tone: 'warn' };
  return { text: 'Drained', tone: 'idle' };
}

/**
 * @param {Peer} peer
 * @returns {Status}
 */
export function peerStatus(peer) {
  if (peer.state === 'removed') return { text: 'Removed', tone: 'idle' };
  if (peer.suspended_ms > 0) return { text: 'Suspended', note: `for ${duration(peer.suspended_ms)} more: ${peer.breach}`, tone: 'bad' };
  if (peer.copied) {
    return { text: 'Runs twice', note: 'A second machine has a copy of its folder. Run “loop-peer reset-identity” there.', tone: 'bad' };
  }
  if (peer.connected_to_hub === null) {
    return { text: 'Away', note: `for ${duration(peer.away_ms ?? 0)}`, tone: peer.forums || peer.keeps_archive ? 'warn' : 'idle' };
  }
  const probation = peer.proven || peer.archive_only ? '' : ', on probation';
  return { note: `at hub ${peer.connected_to_hub}${probation}`, ...serviceOf(peer) };
}

/**
 * @param {import('./types.js').Forum} forum
 * @returns {Status}
 */
export function forumStatus(forum) {
  const text = `${forum.live.length} of ${forum.replicas_wanted}`;
  if (forum.has_gap) return { text, note: 'may lack messages', tone: 'bad' };
  if (!forum.live.length) return { text, note: 'out of reach', tone: 'bad' };
  if (forum.below_for_ms !== null) return { text, note: `too few for ${duration(forum.below_for_ms)}`, tone: 'warn' };
  return { text, tone: forum.live.length < forum.replicas_wanted ? 'idle' : 'good' };
}
