// Packs the client, installs it in an empty folder, and uses it there by its package name: node package.test.mjs FORUM HUB...
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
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
const { Forum, Refused } = await import(pathToFileURL(join(project, 'client.mjs')).href);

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
