// Says how each feature is asked for. A request fails if its answer lacks what was asked for, because an empty answer would be fast.
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';

import { sessionOf } from './client.mjs';
import { makePhoto } from './photo.mjs';
import { grpcClient, http, socketIoClient } from './protocols.mjs';

/** @import { Hub } from './processes.mjs' */
/**
 * @typedef {object} Feature
 * @property {(input: any) => Promise<unknown>} ask This is timed.
 * @property {() => unknown} [prepare] It makes the input of one request, and is not timed.
 * @property {number} [timesMax] A round has at most so many requests.
 */

export const BASELINE = 'a cached list';
/** These forums have the same messages on each server. */
export const SHORT_FORUM = { name: 'short', messages: 2900 };
export const PAGES = { names: Array.from({ length: 100 }, (_, number) => `page${number}`), messagesEach: 200 };

const PDF = Buffer.from(`%PDF-1.7\n${'%'.repeat(1 << 20)}\n%%EOF\n`);
let numbered = 2e9;
const newSession = () => sessionOf(numbered++);

/** @type {(answer: Buffer | string, part: string) => void} */
const assertHas = (answer, part) => assert.ok(answer.includes(part), `the answer lacks ${part}: ${answer.slice(0, 300)}`);

/** @param {Hub} hub */
function jsonApi({ port }) {
  /** @type {(route: string, options?: import('./protocols.mjs').Options) => Promise<any>} */
  const api = async (route, options) => JSON.parse(String(await http(port, `/api/v1/${route}`, options)) || '{}');
  /** @type {(forum: string, session: string, more?: object) => Promise<number>} */
  const post = async (forum, session, more) => {
    const answer = await api('messages', { session, body: { forum, name: 'Ann', text: `a few words about item${numbered++}`, ...more } });
    return answer.id;
  };
  /** @param {string} forum */
  const writerIn = async (forum) => {
    const session = newSession();
    await post(forum, session);
    return session;
  };
  /** @type {(path: string, part: string, options?: import('./protocols.mjs').Options) => Promise<void>} */
  const expect = async (path, part, options) => assertHas(await http(port, path, options), part);
  const signUp = () => api('login', { session: newSession(), body: { email: `user${numbered++}@example.org`, password: 'correct horse' } });
  return { api, post, writerIn, expect, signUp };
}

/**
 * @param {Hub} hub
 * @returns {Promise<Record<string, Feature>>}
 */
async function chatFeatures(hub) {
  const { api, post, writerIn, expect, signUp } = jsonApi(hub);
  const session = await writerIn('big');
  const ownMessage = () => post('big', session);
  const { messages: oldest } = await api('messages?forum=big&after=0&limit=500');
  const oldId = () => oldest[randomInt(oldest.length - 25)].id;
  const counts = PAGES.names.map((name) => `forum=${name}`).join('&');
  const photo = { session, body: makePhoto(), headers: { 'content-type': 'image/jpeg' } };
  const image = new URL((await api('images', photo)).url).pathname;
  /** @type {(action: object) => (session: string) => Promise<unknown>} */
  const act = (action) => (asWhom) => api('site', { session: asWhom, body: { action } });

  return {
    [BASELINE]: { ask: () => expect('/api/v1/messages?forum=big', 'words') },
    'a list of 500': { ask: () => expect('/api/v1/messages?forum=big&limit=500', 'words') },
    'a page of old messages': { prepare: oldId, ask: (id) => expect(`/api/v1/messages?forum=big&before=${id}`, 'words') },
    'counts of 100 forums': { ask: () => expect(`/api/v1/counts?${counts}`, `"count":${PAGES.messagesEach},`) },
    'counts of two long forums': { ask: () => expect(`/api/v1/counts?forum=big&forum=${SHORT_FORUM.name}`, `"count":${SHORT_FORUM.messages},`) },
    'a search for a rare word': { ask: () => expect('/api/v1/search?forum=big&q=item1000', '"unsearched":false') },
    'a search for common words': { ask: () => expect('/api/v1/search?forum=big&q=few+words', '"more":true') },
    'a search in a short forum': { ask: () => expect(`/api/v1/search?forum=${SHORT_FORUM.name}&q=muller777`, 'Müller777') },
    'a search for two letters': { ask: () => expect('/api/v1/search?forum=big&q=zq', '"messages":[]') },
    'a post': { ask: ownMessage },
    "a visitor's first post": { prepare: newSession, ask: (visitor) => post('big', visitor) },
    "a forum's first post": { ask: () => post(`new${numbered++}`, session), timesMax: 10 },
    'an edit': { prepare: ownMessage, ask: (id) => api(`messages/${id}?forum=big`, { method: 'PATCH', session, body: { text: 'other words' } }) },
    'a reaction': { prepare: ownMessage, ask: (id) => api(`messages/${id}/reactions/%F0%9F%91%8D?forum=big`, { method: 'PUT', session }) },
    'a deletion': { prepare: ownMessage, ask: (id) => api(`messages/${id}?forum=big`, { method: 'DELETE', session }) },
    'a photo of 12 megapixels': { ask: () => api('images', photo), timesMax: 1 },
    'an image': { ask: () => expect(image, 'JFIF') },
    'a new account': { ask: signUp, timesMax: 2 },
    'a logout': { prepare: () => writerIn('lobby'), ask: (leaving) => api('logout', { method: 'POST', session: leaving }), timesMax: 10 },
    "a person's export": { prepare: () => writerIn('big'), ask: act({ export_data: {} }), timesMax: 5 },
    "a person's erasure": { prepare: () => writerIn('big'), ask: act({ erase_self: {} }), timesMax: 3 },
  };
}

/**
 * @param {Hub} hub
 * @returns {Promise<Record<string, Feature>>}
 */
async function deskFeatures(hub) {
  const { api, post, writerIn, expect, signUp } = jsonApi(hub);
  const { session: owner } = await signUp();
  const { sites: [{ id: site }] } = await api('site', { session: owner, body: { action: { create: { name: 'Desk', desk: true } } } });
  const act = (/** @type {object} */ action) => api('site', { session: owner, body: { site, action } });
  await act({ configure: { name: 'Desk', allow_floods: true } });

  const forum = `${site}/chat`;
  const newConversation = async () => {
    await writerIn(forum);
    return (await act({ list_conversations: {} })).conversations[0];
  };
  const answered = await newConversation();
  const downloaded = await newConversation();
  const document = { session: owner, body: PDF, headers: { 'content-type': 'application/pdf' } };
  return {
    'desk: a new conversation': { ask: () => writerIn(forum), timesMax: 5 },
    'desk: the inbox': { ask: async () => assert.ok((await act({ list_conversations: {} })).conversations.length) },
    'desk: its appearance': { ask: () => expect(`/api/v1/appearance?site=${site}`, 'theme') },
    'desk: a note': { ask: () => post(answered.forum, owner, { to_staff: true }), timesMax: 10 },
    'desk: a PDF of 1 MiB': { ask: () => api(`documents?forum=${encodeURIComponent(answered.forum)}`, document), timesMax: 2 },
    'desk: a transcript': { ask: async () => assert.ok((await act({ download_conversation: { id: downloaded.id } })).export.forums.length) },
    "desk: a customer's erasure": { prepare: newConversation, ask: ({ id }) => act({ erase_customer: { id } }), timesMax: 3 },
  };
}

/**
 * Connects to a hub by all its interfaces, and returns its features by their names.
 * @param {Hub} hub
 */
export async function featuresOf(hub) {
  const { writerIn, expect } = jsonApi(hub);
  const session = await writerIn('big');
  const grpc = grpcClient(hub.port);
  const anna = await socketIoClient(hub.port, 'Anna');
  const billy = await socketIoClient(hub.port, 'Billy');
  const shout = `/index.php?action=ssshout&typing=off&cs=21633478&remoteapp=true&passcode=big&ses=${session}&message=hello`;
  /** @type {[number, string][]} */
  const pages = PAGES.names.map((name) => [1, name]);

  /** @type {Record<string, Feature>} */
  const features = {
    ...await chatFeatures(hub),
    ...await deskFeatures(hub),
    'gRPC: a list': { ask: async () => assertHas(await grpc.call('ListMessages', session, [1, 'big']), 'words') },
    'gRPC: counts of 100 forums': { ask: async () => assertHas(await grpc.call('CountMessages', session, ...pages), 'page99') },
    'gRPC: a search': { ask: async () => assertHas(await grpc.call('SearchMessages', session, [1, SHORT_FORUM.name], [2, 'muller777']), 'Müller777') },
    'gRPC: a post': { ask: () => grpc.call('SendMessage', session, [1, 'big'], [2, `other words ${numbered++}`]) },
    'AtomJump: a poll': { ask: () => expect('/search-chat.php?passcode=big&records=25', 'words') },
    'AtomJump: a post': { ask: () => expect(`${shout}${numbered}&msg_id=${numbered++}`, 'hello'), timesMax: 10 },
    'AtomJump: the chat page': { ask: () => http(hub.port, '/search-secure.php?uniqueFeedbackId=big', { headers: { 'accept-encoding': 'gzip' } }) },
    "AtomJump: a short forum's CSV": { ask: () => expect(`/download.php?uniqueFeedbackId=${SHORT_FORUM.name}&format=csv`, 'Müller7') },
    'Socket.IO: a direct message': { ask: () => anna.send('Billy') },
    'hubctl: status': { ask: () => hub.ctl('status').catch(({ stdout }) => assertHas(stdout, 'hubs')), timesMax: 3 },
    'hubctl: the list of forums': { ask: async () => assertHas(await hub.ctl('forum', 'list'), 'f1'), timesMax: 3 },
  };
  return { features, close: () => [grpc, anna, billy].forEach((client) => client.close()) };
}
