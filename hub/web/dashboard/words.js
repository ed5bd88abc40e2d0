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
 * Spells out ids such as h2 in a sentence of the hub. Commands between backticks keep theirs, and so do host names.
 * @param {string} sentence
 * @param {Peer[]} peers
 */
export function withNames(sentence, peers) {
  return sentence.replace(/`[^`]*`|(?<=^|[ (])([hpf])(\d+)(?=$|[ ,;)'’]|[.:](?: |$))/g, (match, kind, id) => {
    if (!kind) return match;
    // A backtick in a name would make the text behind it look like a command.
    if (kind === 'p') return peerName(peers, Number(id)).replaceAll('`', '\'');
    return `${kind === 'h' ? 'hub' : 'forum'} ${id}`;
  });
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
    return { text: 'Away', note: `for ${duration(peer.away_ms ?? 0)}`, tone: peer.forums ? 'warn' : 'idle' };
  }
  if (peer.is_short_of_disk) return { text: 'Disk full or failing', note: 'It gets no more forums.', tone: 'bad' };

  const note = `at hub ${peer.connected_to_hub}${peer.proven ? '' : ', on probation'}`;
  if (peer.state === 'draining' && !peer.forums) return { text: 'Drained', note, tone: 'idle' };
  if (peer.state !== 'active') return { text: capitalized(peer.state), note, tone: 'warn' };
  return { text: 'Connected', note, tone: 'good' };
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
