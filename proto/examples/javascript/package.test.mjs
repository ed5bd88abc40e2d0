// Packs the client, installs it in an empty folder, and uses it there by its package name: node package.test.mjs FORUM HUB...
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const [name, ...hubs] = process.argv.slice(2);
const project = mkdtempSync(join(tmpdir(), 'loop-forum-'));
process.on('exit', () => rmSync(project, { recursive: true }));

const FLAGS = ['--offline', '--no-audit', '--no-fund', '--no-update-notifier', '--loglevel=error', '--cache=npm-cache'];
const npm = (/** @type {string[]} */ ...words) => execFileSync('npm', [...words, ...FLAGS], { cwd: project, encoding: 'utf8' }).trim();
const tarball = npm('pack', fileURLToPath(new URL('.', import.meta.url)));
npm('install', '--prefix', project, `./${tarball}`);
assert.ok(existsSync(join(project, 'node_modules/loop-forum/forum.d.mts')), 'the package has its types');

// Node resolves a package name from the folder of the importing file.
writeFileSync(join(project, 'client.mjs'), "export * from 'loop-forum';");
/** @type {typeof import('./forum.mjs')} */
const { Forum, Held, Refused } = await import(pathToFileURL(join(project, 'client.mjs')).href);

const forum = new Forum(name, hubs);
await forum.post('one');
const elsewhere = await new Forum(`${name}_2`, hubs).post('not in this list');
await forum.post('two');
const three = await forum.post('three');
const [older] = await forum.newest(1, { before: three });
const [newest] = await new Forum(name, hubs).newest(1);
assert.deepEqual([older.text, older.isOwn, newest.text, newest.isOwn], ['two', true, 'three', false]);

// A watch continues after a message that the forum does not have, and then delivers new ones.
const watched = [];
for await (const { text } of forum.messages({ after: elsewhere })) {
  watched.push(text);
  if (text === 'three') await forum.post('four');
  if (text === 'four') break;
}
assert.deepEqual(watched, ['two', 'three', 'four']);

await assert.rejects(forum.post('x'.repeat(4001)), (error) => error instanceof Refused && /4001 characters/.test(error.message));
assert.throws(() => new Forum(name, ['localhost:8080']), /http:/);

// A name and a text come back as typed, also through a proxy's folder.
const proxy = createServer((asked, answer) => {
  if (!asked.url?.startsWith('/chat/')) {
    answer.writeHead(404).end();
    return;
  }
  const passed = request(hubs.at(-1) + asked.url.slice('/chat'.length), { method: asked.method, headers: asked.headers });
  asked.pipe(passed).on('response', (given) => given.pipe(answer.writeHead(given.statusCode ?? 502, given.headers)));
  answer.on('close', () => passed.on('error', () => {}).destroy());
}).listen(0, '127.0.0.1');
await once(proxy, 'listening');
const ann = new Forum(name, [`http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (proxy.address()).port}/chat/`]);
const typed = await ann.post('a: <b> &lt; C++\n', { author: 'Support: Ann', replyTo: three });
const following = ann.messages({ after: typed - 1 });
const { value: own } = await following.next();
assert.deepEqual([own?.author, own?.text, own?.replyTo, own?.isOwn], ['Support: Ann', 'a: <b> &lt; C++\n', three, true]);
const later = await forum.post('only for Ann', { to: own?.authorId });
assert.deepEqual([(await following.next()).value?.id, (await new Forum(name, hubs).newest(1))[0].id], [later, typed]);
await following.return();

// A reader that comes back with its cursor gets the edit, the reaction and the deletion that it has missed.
const before = forum.events();
const cursor = (await before.next()).value?.cursor;
await before.return();
await ann.edit(typed, 'corrected');
await forum.react(typed, '👍');
await forum.react(typed, '🎉');
await forum.react(typed, '👍', { remove: true });
await forum.hide(three);
await assert.rejects(forum.hide(typed), { status: 403, code: 'NOT_AUTHOR' });
let changed;
for await (const { message, ids } of forum.events({ cursor })) {
  changed = message ?? changed;
  if (ids?.includes(three)) break;
}
assert.deepEqual([changed?.text, changed?.isEdited, changed?.reactions.map(({ emoji }) => emoji)], ['corrected', true, ['🎉']]);
proxy.close().closeAllConnections();

// A site holds a visitor's first message, and not that of its bot.
const owner = new Forum(name, hubs);
assert.ok(await owner.logIn(`${name}@example.org`, 'correct horse') > 0);
/** @type {(site: string, action: object) => Promise<any>} */
const manage = async (site, action) => {
  const answer = await fetch(`${hubs.at(-1)}/api/v1/site`, { method: 'POST', headers: { 'loop-session': owner.session }, body: JSON.stringify({ site, action }) });
  assert.ok(answer.ok, await answer.clone().text());
  return answer.json();
};
const [{ id: site, settings }] = (await manage('', { create: { name: 'Shop' } })).sites;
await manage(site, { configure: { ...settings, hold_first: true } });
await assert.rejects(new Forum(`${site}/chat`, hubs).post('hello'), (error) => error instanceof Held && error instanceof Refused && /held/.test(error.message));
const { token } = await manage(site, { create_bot: { name: 'Echo', right: 'write' } });
const bot = new Forum(`${site}/chat`, hubs, { token });
await bot.post('I am a bot');
assert.deepEqual((await bot.newest()).map(({ author, authorRole, isOwn }) => [author, authorRole, isOwn]), [['Echo', 'bot', true]]);

// A forum's password.
const locked = `${name}_locked`;
await new Forum(locked, hubs, { session: owner.session }).post('behind a password');
const form = new URLSearchParams({ passcode: locked, ses: owner.session, 'email-opt': `${name}@example.org`, setforumpassword: 'open sesame' });
await (await fetch(`${hubs.at(-1)}/confirm.php`, { method: 'POST', body: form })).text();
const guest = new Forum(locked, hubs);
await assert.rejects(guest.newest(), { code: 'FORUM_PASSWORD' });
await guest.givePassword('open sesame');
assert.equal((await guest.newest())[0].text, 'behind a password');
