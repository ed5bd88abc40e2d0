// Calls for attention when something new waits in one of a person's sites: by a sound and by a notification, as chosen in this browser.
// Where a push does that, the page keeps quiet.

import { lifetime, listen, withinRun } from '../chat/state/lifetime.js';
import { choices } from './choices.js';
import { attempt, checkbox, field } from './dom.js';
import { ownDevice, rings } from './push.js';
import { text } from './texts.js';

/** @typedef {import('./api.js').Site} Site */

const [sound, notification] = [checkbox(false), checkbox(false)];
/** @type {Map<string, { question: number, moderation: number }>} By site: the newest question that has ever waited, and what else waits now. */
let known = new Map();
/** @type {AudioContext | undefined} */
let audio;
/** @type {Set<Notification>} These may still be on the screen. */
const onScreen = new Set();

/**
 * Conversations whose last word is the visitor's, and what waits for a moderator.
 * @param {Site} site
 */
export const waitingIn = ({ counts }) => (counts?.unanswered ?? 0) + (counts?.moderation ?? 0);

/** Browsers let a page begin with sound only while somebody presses something on it. */
function allowSound() {
  if (sound.checked) {
    audio ??= new AudioContext();
    audio.resume();
  }
}

function chime() {
  // A suspended context would play all its chimes later.
  if (!sound.checked || !(audio?.state === 'running' || navigator.userActivation?.hasBeenActive)) {
    return;
  }
  audio ??= new AudioContext();
  const [tone, volume, now] = [audio.createOscillator(), audio.createGain(), audio.currentTime];
  tone.frequency.setValueAtTime(660, now).setValueAtTime(880, now + 0.15);
  volume.gain.setValueAtTime(0.2, now).exponentialRampToValueAtTime(0.001, now + 0.6);
  tone.connect(volume).connect(audio.destination);
  tone.start(now);
  tone.stop(now + 0.6);
}

/**
 * It has no name and no text of a visitor, because a locked screen shows it too.
 * @param {Site} site
 */
function notify(site) {
  if (notification.checked && !document.hasFocus()) {
    const shown = new Notification(site.settings.name, { body: text('waiting-count', waitingIn(site)), tag: `${site.id} ${JSON.stringify(site.counts)}` });
    onScreen.add(shown);
    shown.onclose = () => onScreen.delete(shown);
    shown.onclick = () => {
      window.focus();
      window.location.hash = `${site.id}/${site.counts?.unanswered ? 'open' : 'moderation'}`;
      shown.close();
    };
  }
}

async function allowNotifications() {
  try {
    if (await Notification.requestPermission() === 'granted') {
      // Android's browsers grant the permission, and then let no page show one.
      return new Notification(text('title'), { body: text('saved') });
    }
  } catch {
    // The same advice holds.
  }
  notification.checked = false;
  throw new Error(text('notify-refused'));
}

/**
 * Whether a push about this news will come to this browser.
 * @param {string} site
 * @param {boolean} isQuestion
 */
async function isPushed(site, isQuestion) {
  const device = await ownDevice(site);
  return rings(device) && (isQuestion || (device?.topics.held && device.topics.reports));
}

/** @param {Site[]} sites With their counts. What waits at the first look is no news. */
export async function alertOfNews(sites) {
  const before = known;
  known = new Map(sites.map(({ id, counts }) => [id, {
    question: Math.max(counts?.newest_question_id ?? 0, before.get(id)?.question ?? 0), moderation: counts?.moderation ?? 0,
  }]));
  const news = sites.flatMap((site) => {
    const [then, now] = [before.get(site.id), known.get(site.id)];
    return then && now && (now.question > then.question || now.moderation > then.moderation) ? { site, isQuestion: now.question > then.question } : [];
  });
  const pushed = await withinRun(Promise.all(news.map(({ site, isQuestion }) => isPushed(site.id, isQuestion))));
  const unpushed = news.filter((_, at) => !pushed[at]);
  // While this page is visible, a push makes no sound.
  if ((document.hidden ? unpushed : news).length) {
    chime();
  }
  unpushed.forEach(({ site }) => notify(site));
}

/** The two choices. Each is tried out as it is switched on. */
export function alertChoices() {
  const alerts = /** @type {const} */ ([['sound', sound, chime], ['notify', notification, allowNotifications]]);
  for (const [name, box, tryOut] of alerts) {
    box.onchange = () => attempt(async () => {
      await (box.checked && tryOut());
      choices.set(name, box.checked);
    });
    box.checked = choices.get(name) === true && (box === sound || window.Notification?.permission === 'granted');
  }
  listen(document, 'click', allowSound);
  return alerts.map(([name, box]) => field(name, box));
}

lifetime.ending.on(() => {
  onScreen.forEach((shown) => shown.close());
  audio?.close();
});
