// The owner of a public chat adds a subscriber to one forum, and removes them again. An address without a confirmed account is refused.
import assert from 'node:assert/strict';
import { clientOf } from './api.mjs';
import { logsIn } from './inbox.mjs';
import { hubs } from './people.mjs';
import { confirms, isFine } from './support.mjs';

export default async (person, { email }) => {
  const { api, account } = clientOf(hubs[0]);
  const [owner, reader] = [email('olga'), email('sam')];
  const session = await account(owner);
  await account(reader);
  const { sites: [site] } = await api(session, 'site', { action: { create: { name: 'Gazette' } } });
  for (const name of ['news', 'sport']) {
    await api(session, 'messages', { forum: `${site.id}/${name}`, text: `Here is the ${name}.` });
  }

  const olga = await person('Olga');
  const { page } = olga;
  await confirms(olga, reader);
  await logsIn(olga, owner, `#${site.id}`);
  await page.getByRole('button', { name: 'Forums', exact: true }).click();
  const opens = async (name) => {
    const forum = page.getByRole('listitem').filter({ has: page.getByRole('link', { name, exact: true }) });
    await forum.locator('summary').click();
    await forum.getByText('Nobody has subscribed').waitFor();
    return forum;
  };
  const news = await opens('news');
  const address = news.getByRole('textbox');

  await address.fill(email('nobody'));
  await address.press('Enter');
  await page.locator('#said.error').waitFor();
  assert.equal(await address.inputValue(), email('nobody'));

  await address.fill(reader);
  await address.press('Enter');
  await page.getByText('The subscriber is added.').waitFor();
  assert.match(await news.getByRole('listitem').innerText(), /@/);
  assert.equal(await address.inputValue(), '');
  await opens('sport');
  await isFine(olga, 'subscribers');

  await page.evaluate(() => { window.confirm = () => true; });
  await news.getByRole('button', { name: 'Remove', exact: true }).click();
  await news.getByText('Nobody has subscribed').waitFor();
};
