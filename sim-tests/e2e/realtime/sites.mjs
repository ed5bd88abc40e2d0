// Socket.IO inside sites: the guide's programs, who sees whom, and the rules of a site while its clients are connected.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import jwt from 'jsonwebtoken';
import { Client, HUBS, WITH_START, closeAll, please, until } from './clients.mjs';

const SHOP = 'https://shop.example';

async function post(path, body, session = '', hub = 1) {
  const headers = { 'loop-session': session, 'content-type': 'application/json' };
  const answer = await fetch(`${HUBS[hub - 1]}/api/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  const text = await answer.text();
  assert.ok(answer.ok, text);
  return JSON.parse(text);
}

const newSession = async () => (await post('sessions', {})).session;
const owner = (await post('login', { email: 'olga@example.org', password: 'correct horse battery' }, await newSession())).session;
const act = (site, action, session = owner) => post('site', { site: site?.id, action }, session);

const create = async (more = {}) => (await act(null, { create: { name: 'Tea', origins: [SHOP], ...more } })).sites[0];

// A hub learns a new member's `sub` only from the log. It catches up with the log before it answers a site action.
const catchUp = (hub, site) => post('site', { site: site.id, action: { show: {} } }, owner, hub);

const tokenOf = (site, name, sub = name) => jwt.sign({ sub, name }, site.keys[0], { expiresIn: '1h' });

function visit(hub, site, name, { sub, ...more } = {}) {
  const client = new Client(hub, { namespace: '/site', auth: { site: site.id, token: tokenOf(site, name, sub) }, ...more });
  client.codes = [];
  client.socket.on('error', ({ code }) => client.codes.push(code));
  return client;
}

async function enter(...how) {
  const client = await visit(...how).connected();
  return Object.assign(client, await client.ask('identify', 'somebody else'));
}

async function refusal(client) {
  await until(`${client.what} is refused`, () => client.errors.length > 0 || client.socket.connected);
  client.close();
  return client.errors[0]?.data?.code;
}

async function putOut(client) {
  await until(`${client.name} is put out`, () => !client.socket.connected);
  return client.codes.at(-1);
}

async function outcome(client, message) {
  const { delivered, code } = await client.ask('im', message);
  assert.equal(delivered, !code, code);
  return code ?? 'delivered';
}

// The guide's programs, as they stand there.
async function guide() {
  const site = await create();
  const page = readFileSync(new URL('../../../docs/extras/socket-io.md', import.meta.url), 'utf8');
  const [inSite, open] = [...page.matchAll(/```js\n(import .*?)```/gs)].map(([, program]) => program
    .replace('socket.io-client', 'socket.io-client-4').replace('http://127.0.0.1:8080', HUBS[0])
    .replace('SITE_ID', site.id).replace('SITE_KEY', site.keys[0]));
  for (const [program, lines] of [
    [inSite, ['Anna sees Anna: Hi', 'Billy sees Anna: Hi', '{ delivered: true }']],
    [open, ["online: [ 'Anna' ]", 'Anna Billy Hi', "code: 'offline'"]],
  ]) {
    const node = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['ignore', 'pipe', 'inherit'] });
    let printed = '';
    node.stdout.on('data', (text) => { printed += text; });
    await until(`it prints ${lines}`, () => lines.every((line) => printed.includes(line)), () => printed, WITH_START)
      .finally(() => node.kill());
  }
  console.log('the guide');
}

async function apart() {
  const [tea, other] = [await create(), await create()];
  const [ann, annElsewhere, bob, stranger, open] = await Promise.all([
    enter(1, tea, 'Ann', { extraHeaders: { origin: SHOP } }), enter(3, tea, 'Anne', { sub: 'Ann' }),
    enter(2, tea, 'Bob', { version: '3.1.3', transport: 'polling' }), enter(2, other, 'Cy'), new Client(2).as('Bob'),
  ]);
  await Promise.all([ann, bob].map((client) => client.sees('Ann', 'Bob')));
  assert.deepEqual(bob.lists.at(-1), { list: ['Ann', 'Bob'], ids: [ann.id, bob.id], left_out: 0 });

  assert.equal(await outcome(stranger, { to_id: bob.id, text: 'from another site' }), 'offline');
  assert.equal(await outcome(ann, { to_id: stranger.id, text: 'to another site' }), 'offline');
  for (const to of ['Ann', `${tea.id}${ann.id}:Ann`]) assert.equal(await outcome(open, { from: 'Bob', to, text: 'open' }), 'offline');
  assert.equal(await outcome(ann, { from: 'Owner', from_id: 1, to_id: bob.id, text: 'hello' }), 'delivered');
  for (const client of [ann, bob]) {
    await client.gets('hello');
    assert.deepEqual(client.messages, [{ from: 'Ann', from_id: ann.id, to: 'Bob', to_id: bob.id, text: 'hello' }]);
  }
  // A hub may hear of somebody's second client a moment later than of the first.
  const toAnn = () => bob.socket.emit('im', { to_id: ann.id, text: 'both' });
  await until('Ann gets it under her other name, too', () => toAnn() && annElsewhere.with('both').length > 0);

  const namesake = await enter(3, tea, 'Bob', { sub: 'another Bob' });
  await until('Ann sees both', () => ann.list.length === 3);
  assert.equal(await outcome(ann, { to: 'Bob', text: 'which?' }), 'invalid_message');
  assert.equal(await outcome(ann, { to_id: namesake.id, text: 'this one' }), 'delivered');
  await namesake.gets('this one');
  await catchUp(1, tea);
  assert.equal(await outcome(ann, { to_sub: 'another Bob', text: 'by our own id' }), 'delivered');
  assert.equal((await namesake.gets('by our own id')).to_id, namesake.id);
  assert.equal(await outcome(ann, { to_sub: 'Cy' }), 'offline');
  await please(`find ${tea.id}/Bob#${namesake.id}`);
  assert.deepEqual([bob.with('this one'), open.with('hello'), stranger.messages], [[], [], []]);
  assert.ok(stranger.lists.every(({ list }) => `${list}` === 'Cy') && open.lists.every(({ list }) => !/Ann\b|Cy/.test(`${list}`)));

  const auth = (site, token) => ({ namespace: '/site', auth: { site, token } });
  assert.deepEqual(await Promise.all([
    new Client(1, { namespace: '/site' }), new Client(1, auth(tea.id, tokenOf(other, 'Ann'))),
    new Client(1, auth('0123456789abcdef', 'x')), visit(1, tea, 'Ann', { extraHeaders: { origin: 'https://evil.example' } }),
    visit(1, await create({ desk: true }), 'Ann'), visit(1, tea, '名'.repeat(100)),
  ].map(refusal)), ['invalid_auth', 'invalid_token', 'no_site', 'origin', 'desk', 'name_too_long']);
  const mistaken = [new Client(1, auth(`${tea.id}/chat`, 'x')), new Client(1, { auth: { site: tea.id, token: tokenOf(tea, 'Ann') } })];
  assert.deepEqual(await Promise.all(mistaken.map(refusal)), ['invalid_auth', 'invalid_auth']);
  assert.match(mistaken.map(({ errors }) => errors[0].message).join(), /no site's id.*add \/site/);
  const shared = open.socket.io.socket('/site', { auth: { site: tea.id, token: tokenOf(tea, 'Ann') } }).connect();
  assert.equal((await new Promise((resolve) => shared.on('connect_error', resolve))).data.code, 'connection_in_use');

  await please('hubctl site policy --creators accounts --sites-only true');
  await until('the open client is disconnected', () => !open.socket.connected);
  assert.equal(await refusal(new Client(2)), 'closed');
  assert.equal(await outcome(bob, { to_id: ann.id }), 'delivered');
  closeAll();
  console.log('sites are apart');
}

// On a server that is sites-only by now. The owner acts at hub 1, and so does Ann.
async function rules() {
  const site = await create();
  const names = ['Muted', 'Banned', 'Removed', 'Erased', 'Late'];
  const [ann, framed, muted, banned, removed, erased, late] = await Promise.all([
    enter(1, site, 'Ann'), enter(2, site, 'Framed', { extraHeaders: { origin: SHOP } }),
    ...names.map((name, at) => enter([1, 2, 2, 1, 3][at], site, name, { transport: at % 2 ? 'polling' : 'websocket' })),
  ]);
  await ann.sees('Framed', ...names);
  await banned.sees('Ann');

  await act(site, { ban: { user_id: muted.id, mute: true } });
  assert.equal(await outcome(muted, { to_id: ann.id }), 'muted');
  assert.equal(await outcome(ann, { to_id: muted.id }), 'delivered');
  await act(site, { unban: { user_id: muted.id } });
  const inChat = async (name) => (await act(site, { sign_in: { token: tokenOf(site, name) } }, await newSession())).session;
  await act(site, { block: { user_id: muted.id } }, await inChat('Ann'));
  assert.equal(await outcome(muted, { to_id: ann.id }), 'blocked');

  await act(site, { ban: { user_id: banned.id } });
  banned.socket.emit('im', { to_id: ann.id, text: 'after the ban' });
  assert.equal(await outcome(ann, { to_id: banned.id }), 'offline');
  await act(site, { remove_member: { sub: 'Removed' } });
  await act(site, { erase_self: {} }, await inChat('Erased'));
  await act(site, { change_settings: { origins: { values: ['http://new.example'] } } });
  await enter(1, site, 'Ann', { extraHeaders: { origin: 'https://new.example' } });
  assert.deepEqual(await Promise.all([banned, removed, erased, framed].map(putOut)), ['banned', 'banned', 'erased', 'origin']);
  await ann.misses('Banned', 'Removed', 'Erased', 'Framed');
  assert.deepEqual(ann.with('after the ban'), []);
  assert.equal(await refusal(visit(3, site, 'Renamed', { sub: 'Banned' })), 'banned');

  await please('kill 3');
  assert.notEqual((await ann.ask('im', { to_id: late.id })).delivered, true);
  await ann.misses('Late');
  await please('start 3');
  const again = await enter(3, site, 'Late');
  await Promise.all([again.sees('Ann'), ann.sees('Late')]);

  await act(site, { remove_site: {} });
  assert.deepEqual(await Promise.all([ann, again].map(putOut)), ['no_site', 'no_site']);
  console.log('the rules of a site');
}

await guide();
await apart();
await rules();
closeAll();
process.exit(0);
