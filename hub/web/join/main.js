// The volunteers' and the devices' invitation page: has the hub check the code behind the `#`, and shows the steps for the reader's computer.
import { deviceCommands, downloadFor, installation, upkeep } from './commands.js';

/** @typedef {import('./commands.js').Download} Download */
/**
 * The hub's verdict. Only that of a good or used code has more than a state.
 * @typedef {{state: string, group?: number, reason?: string, owner?: string, expires_at_ms?: number, archive_only?: boolean,
 *   volunteers_read?: string, join_code?: string, downloads?: Download[]}} Invitation
 */

const RETRY_MS = 5000;
/** @type {Record<string, string>} */
const PURPOSES = {
  'deb-amd64': 'Debian and Ubuntu, Intel or AMD',
  'deb-arm64': 'Debian, Ubuntu and Raspberry Pi OS, ARM',
  'deb-device-amd64': 'Debian and Ubuntu, Intel or AMD',
  'deb-device-arm64': 'Debian and Ubuntu, ARM',
  'tar-amd64': 'Other Linux, Intel or AMD',
  'tar-arm64': 'Other Linux, ARM',
  ova: 'VirtualBox and VMware',
  vmdk: 'A disk for VMware',
  vhdx: 'Hyper-V',
  qcow2: 'Proxmox, KVM and QEMU',
  raw: 'A cloud, or a USB stick',
};

/** @param {string} selector */
const all = (selector) => /** @type {HTMLElement[]} */ ([...document.querySelectorAll(selector)]);
const form = /** @type {HTMLFormElement} */ (all('#choices')[0]);
const isDevice = document.body.dataset.program === 'loop-device';
const agent = navigator.userAgent;
// An iPad says that it is a Mac.
const isPhone = /Android|iPhone|iPad|Mobile/.test(agent) || (/Macintosh/.test(agent) && navigator.maxTouchPoints > 1);

/** @type {Invitation} */
let invitation = { state: 'checking' };
let retry = 0;

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 */
const element = (tag, properties = {}) => Object.assign(document.createElement(tag), properties);

function render() {
  const { state, downloads = [], join_code: code = '', expires_at_ms: expires = 0 } = invitation;
  const choices = { system: form.system.value, architecture: form.architecture.value, disk: form.disk?.value, traffic: form.traffic?.value };
  const file = downloadFor(downloads, choices, isDevice);

  const facts = [state, choices.system, downloads.length > 0 && 'downloads',
    invitation.archive_only ? 'archive' : 'forums', isPhone && 'phone', choices.system && (file ? 'offered' : 'missing'),
    file && choices.system === 'debian' ? 'package' : 'program'];
  for (const part of all('[data-if]')) {
    part.hidden = !part.dataset.if?.split(' ').some((fact) => facts.includes(fact));
  }

  /** @type {Record<string, unknown>} */
  const texts = {
    ...invitation,
    host: location.hostname,
    expires: new Date(expires).toLocaleString('en-GB', { dateStyle: 'long', timeStyle: 'short' }),
    check: choices.system === 'mac' ? `shasum -a 256 ${file?.name}` : `certutil -hashfile ${file?.name} SHA256`,
  };
  for (const place of all('[data-fill]')) {
    place.textContent = String(texts[place.dataset.fill ?? ''] ?? '');
  }

  /** @type {Record<string, string>} */
  const commands = isDevice
    ? deviceCommands(file, location.href, code, choices.system)
    : { code, ...upkeep(file, location.href, code, choices), ...installation(file, location.href, code, choices) };
  for (const box of all('[data-command]')) {
    const text = element('code', { textContent: commands[box.dataset.command ?? ''] ?? '' });
    /** @type {HTMLButtonElement} */
    const button = element('button', { type: 'button', textContent: 'Copy', onclick: () => copy(text.textContent ?? '', button, text) });
    box.replaceChildren(text, button);
  }
  all('#image')[0]?.setAttribute('href', file?.path ?? '');
}

/**
 * Without HTTPS a page has no clipboard. The text is then selected, for the reader to copy.
 * @param {string} text
 * @param {HTMLElement} button
 * @param {HTMLElement} [shown]
 */
async function copy(text, button, shown) {
  try {
    await navigator.clipboard.writeText(text);
    button.textContent = 'Copied';
  } catch {
    button.textContent = shown ? 'Press Ctrl+C' : 'Copy it from the address bar';
    getSelection()?.selectAllChildren(shown ?? button);
  }
}

/** @param {Download[]} downloads */
function listDownloads(downloads) {
  const rows = Object.entries(PURPOSES).flatMap(([kind, purpose]) => {
    const file = downloads.find((other) => other.kind === kind);
    if (!file) {
      return [];
    }
    const row = element('li');
    row.append(element('a', { href: file.path, download: file.name, textContent: file.name }), ` ${purpose}`, element('code', { textContent: `SHA-256 ${file.sha256}` }));
    return [row];
  });
  all('#downloads')[0].replaceChildren(...rows);
}

/** @returns {Promise<Invitation>} */
async function ask() {
  // Mail programs escape some characters of a link.
  const body = location.hash.slice(1).replace(/%([0-7][0-9a-f])/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  try {
    const response = await fetch(isDevice ? 'join?device' : 'join', { method: 'POST', body });
    if (response.ok) {
      return await response.json();
    }
    return { state: 'failed', reason: response.status === 429 ? 'Too many links were opened from your network.' : 'The server is not ready.' };
  } catch {
    return { state: 'failed', reason: 'The server does not answer.' };
  }
}

async function check() {
  clearTimeout(retry);
  const asked = location.hash;
  const verdict = await ask();
  // A failure does not take the steps from somebody who is following them.
  const isNews = verdict.state !== invitation.state && !(verdict.state === 'failed' && invitation.join_code);
  if (asked === location.hash && isNews) {
    invitation = verdict;
    listDownloads(verdict.downloads ?? []);
    render();
  }
  if (invitation.state === 'failed') {
    retry = window.setTimeout(check, RETRY_MS);
  }
}

/** Chromium calls every processor x86_64, and tells the truth only when it is asked. */
async function guessProcessor() {
  const { userAgentData } = /** @type {{userAgentData?: {getHighEntropyValues(names: string[]): Promise<{architecture?: string}>}}} */ (navigator);
  const told = await userAgentData?.getHighEntropyValues(['architecture']).catch(() => undefined);
  if (/aarch64|arm/i.test(`${agent} ${navigator.platform} ${told?.architecture}`)) {
    form.architecture.value = 'arm64';
    render();
  }
}

function begin() {
  invitation = { state: 'checking' };
  render();
  check();
}

if (!isPhone) {
  const isOtherLinux = /Fedora|SUSE|Arch Linux|Red Hat/.test(agent);
  form.system.value = /Windows/.test(agent) ? 'windows' : /Macintosh/.test(agent) ? 'mac' : isOtherLinux ? 'linux' : 'debian';
  guessProcessor();
}
form.addEventListener('change', render);
const [copyLink] = all('#copy-link');
copyLink.addEventListener('click', () => copy(location.href, copyLink));
addEventListener('hashchange', begin);
// Whoever comes back from the terminal sees that their computer has joined.
addEventListener('focus', () => invitation.state === 'good' && check());
begin();
