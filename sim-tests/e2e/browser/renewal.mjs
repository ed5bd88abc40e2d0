// A day passes for three people of single sign-on. Ann's open page gets a fresh token, and Bob's gets none. Cai comes back to a desk, whose
// chat stays closed.
import assert from 'node:assert/strict';
import { clientOf } from './api.mjs';
import { FIREFOX, hubs, please } from './people.mjs';
import { token } from './site.mjs';

const DAY_S = 86_400;
const ENDED = 'Your login has ended';
const { api, account } = clientOf(hubs[0]);

const tokenOf = (site, name, aheadS = 0) => token(site.keys[0], { sub: name, name }, aheadS);
const pageOf = (site, name, aheadS) => `<html lang="en"><title>Tea</title>${site.embed.replace(' async', ` data-token="${tokenOf(site, name, aheadS)}" async`)}`;
const getsToken = ({ page }, fresh) => page.locator('script[data-forum]').evaluate((line, value) => { line.dataset.token = value; }, fresh);
const notice = ({ place }) => place.locator('#site-said').filter({ hasText: ENDED });

export default async (person) => {
  const owner = await account('olga@tea.example');
  const create = async (more) => (await api(owner, 'site', { action: { create: { name: 'Tea', ...more } } })).sites[0];
  const [club, blog, desk] = [await create({ confinement: { members_only: true } }), await create({}), await create({ desk: true })];
  await api(owner, 'messages', { forum: `${club.id}/chat`, text: 'Welcome' });
  const [ann, bob, cai] = [await person('Ann'), await person('Bob'), await person('Cai')];
  for (const [someone, site] of [[ann, club], [bob, blog], [cai, desk]]) {
    await someone.visits(pageOf(site, someone.name));
    await someone.page.locator('.opener').click();
    someone.place = someone.page.frameLocator('iframe');
    // An empty desk shows no list, but the page has signed on before it draws one.
    await someone.place.locator('#messages > li').first().waitFor({ state: 'attached' });
    await someone.say(`Here is ${someone.name}`);
    await someone.sees(`Here is ${someone.name}`);
  }
  await cai.closesChat();
  await cai.page.goto('about:blank');

  // A fresh token reaches the hub, and leaves the open chat as it is.
  const field = ann.place.locator('#message');
  await ann.fills('my draft');
  await field.evaluate((entry) => { entry.dataset.mark = 'same'; });
  const fresh = tokenOf(club, 'Ann', 1000);
  // Firefox's driver cannot read the bodies of requests, so there any call in the site counts.
  const hasFresh = (request) => (FIREFOX ? request.url().includes('/api/v1/site') : request.postData()?.includes(fresh));
  await Promise.all([ann.page.waitForResponse((answer) => hasFresh(answer.request()) && answer.ok()), getsToken(ann, fresh)]);
  await bob.fills('not as a guest');
  assert.equal(await field.getAttribute('data-mark'), 'same');

  await please('let a day pass');
  await api(owner, 'messages', { forum: `${club.id}/chat`, text: 'for current members' });
  await Promise.all([ann, bob].map((someone) => notice(someone).waitFor()));
  await ann.seesNoMore('Here is Ann');
  assert.equal(await ann.item('for current members').count(), 0);

  // Guests may write in Bob's forum, but his page does not make him one. Neither does a reload with the old token.
  const posts = bob.asksFor(/\/api\/v1\/(messages|typing)\?forum=[^&]*$/);
  await bob.place.locator('#shout-form').evaluate((form) => form.requestSubmit());
  await bob.place.locator('#waiting').getByText(ENDED).waitFor();
  await bob.page.reload();
  await bob.opensChat();
  await notice(bob).waitFor();
  assert.equal(await bob.place.locator('#message').isVisible(), false);
  assert.deepEqual(posts, []);

  await getsToken(ann, tokenOf(club, 'Ann', DAY_S));
  await ann.sees('for current members');
  await notice(ann).waitFor({ state: 'detached' });
  assert.equal(await field.inputValue(), 'my draft');
  await field.press('Enter');
  await ann.item('my draft').waitFor();
  const { messages: [newest] } = await api(owner, `messages?forum=${club.id}/chat`);
  assert.deepEqual([newest.text, newest.author.name, newest.author.signed_on], ['my draft', 'Ann', true]);

  // The badge of Cai's closed chat counts an answer, although the session in which he has asked is over.
  const { conversations: [asked] } = await api(owner, 'site', { site: desk.id, action: { list_conversations: {} } });
  await api(owner, 'messages', { forum: asked.forum, to: asked.user_id, text: 'It is on its way' });
  await cai.page.addInitScript((dayMs) => {
    const { now } = Date;
    Date.now = () => now() + dayMs;
    // A blank page has no storage in Firefox.
    if (location.protocol === 'http:') {
      sessionStorage.clear();
    }
  }, 1000 * DAY_S);
  await cai.visits(pageOf(desk, 'Cai', DAY_S));
  await cai.page.locator('.badge').getByText('1').waitFor();
};
