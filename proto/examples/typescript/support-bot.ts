// Answers every question at a support desk once, whichever hub fails.
// Usage: TOKEN=loopbot_… node support-bot.js HUB…

import timers from 'node:timers/promises';
import createClient, { type Client } from 'openapi-fetch';
import type { components, paths } from './api.js';

type Schemas = components['schemas'];
type Action = paths['/api/v1/site']['post']['requestBody']['content']['application/json']['action'];
type Outcome<T> = { data?: T; error?: Schemas['Problem']; response: Response };

class Refusal extends Error {}

const hubs = process.argv.slice(2).map((baseUrl) => createClient<paths>({
  baseUrl,
  headers: { authorization: `Bearer ${process.env.TOKEN}` },
  fetch: (request) => fetch(request, { signal: AbortSignal.timeout(15_000) }),
}));

/** Repeats a call, on one hub after the other, until its answer is final. */
async function call<T>(request: (hub: Client<paths>) => Promise<Outcome<T>>): Promise<T> {
  for (let hub = hubs[0]; hub; hub = hubs[0]) {
    const outcome = await request(hub).catch(() => undefined);
    if (outcome?.data) {
      return outcome.data;
    }
    if (outcome && outcome.response.status < 500 && outcome.response.status !== 429) {
      throw new Refusal(outcome.error?.detail);
    }
    hubs.push(...hubs.splice(0, 1));
    await timers.setTimeout(1000 * Number(outcome?.response.headers.get('retry-after') ?? 1));
  }
  throw new Error('name at least one hub');
}

const { site = '' } = await call((hub) => hub.GET('/api/v1/me'));
const act = (action: Action) => call((hub) => hub.POST('/api/v1/site', { body: { site, action } }));

/** Answers the questions behind the team's last word. Returns false if one cannot be loaded now. */
async function answer(id: string): Promise<boolean> {
  const { conversations: [conversation], messages } = await act({ show_conversation: { id } });
  if (!conversation?.forum || conversation.done) {
    return true;
  }
  // A question may have come between an earlier one and this bot's answer to that.
  const last = messages.find((message) => message.role);
  const answered = messages.findIndex((message) => last?.role === 'bot' && message.id === last.reply_to);
  const end = answered < 0 ? messages.findIndex((message) => message === last) : answered;
  for (const question of messages.slice(0, end < 0 ? undefined : end).filter((message) => !message.role).reverse()) {
    if (question.unavailable) {
      return false;
    }
    // With the key, an attempt whose answer was lost is not written again.
    await call((hub) => hub.POST('/api/v1/messages', {
      params: { header: { 'Idempotency-Key': `answer-${question.id}` } },
      body: { forum: conversation.forum, to: conversation.user_id, reply_to: question.id, text: 'Thank you. We will be with you soon.' },
    }));
  }
  return true;
}

const waiting = new Set<string>();

/** The pages of 100 overlap, because the list may shift meanwhile. */
async function listAll(): Promise<void> {
  for (let offset = 0, more = true; more; offset += 50) {
    const page = await act({ list_conversations: { offset } });
    page.conversations.forEach(({ id }) => waiting.add(id));
    more = page.more;
  }
}

// The cursor comes before the list, so that nothing falls between them.
for (let cursor = ''; ; await timers.setTimeout(1000)) {
  const page = await call((hub) => hub.GET('/api/v1/events/poll', { params: { query: { site, cursor } } }));
  if (!cursor || page.events.some((event) => event.type === 'reset')) {
    await listAll();
  }
  page.events.forEach((event) => event.type === 'conversation' && event.item && waiting.add(event.item));
  cursor = page.cursor;

  for (const id of waiting) {
    // It may have been erased meanwhile.
    const isDone = await answer(id).catch((error: unknown) => {
      console.error(error);
      return error instanceof Refusal;
    });
    if (isDone) {
      waiting.delete(id);
    }
  }
}
