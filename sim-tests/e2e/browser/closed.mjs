// The owner of a site for members puts one out, and then removes the site. A line whose site is unknown shows a closed chat.
import assert from 'node:assert/strict';
import { faults } from './accessible.mjs';
import { hubs } from './people.mjs';
import { token } from './site.mjs';

export default async (person) => {
  const [olga, bob] = [await person('Olga'), await person('Bob')];
  const { page } = olga;
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  const act = (site, action) => page.evaluate(async (body) => {
    const headers = { 'loop-session': JSON.parse(localStorage.getItem('loop-chat/session')) };
    return (await fetch('/api/v1/site', { method: 'POST', headers, body })).json();
  }, JSON.stringify({ site, action }));
  const opens = async (line) => {
    await bob.visits(`<html lang="en"><title>Club</title>${line}`);
    await bob.page.locator('.opener').click();
  };
  const chat = bob.page.frameLocator('iframe');
  const isKeptOut = async (words) => {
    await chat.locator('#site-said').filter({ hasText: words }).waitFor();
    await chat.locator('#shout-form').waitFor({ state: 'hidden' });
  };

  await page.goto(`${hubs[0]}/sites`);
  await page.locator('#email').fill('club@example.org');
  await page.locator('#password').fill('correct horse');
  await page.locator('#password').press('Enter');
  await page.locator('#new-name').waitFor();
  const { sites: [site] } = await act('', { create: { name: 'Club', confinement: { members_only: true } } });
  await bob.visits(`<html lang="en"><title>Club</title>${site.embed.replace(' async', ` data-token="${token(site.keys[0], { sub: '7', name: 'Bob' })}" async`)}`);
  await bob.opensChat();
  await bob.say('among us');
  await bob.sees('among us');

  await page.reload();
  await press('Members');
  await page.getByText('Bob', { exact: true }).waitFor();
  assert.deepEqual(await faults(olga), []);
  await page.evaluate(() => { window.confirm = () => true; });
  await press('Remove');
  await page.getByText('Nobody has signed on').waitFor();
  await isKeptOut('banned');
  await bob.seesNoMore('among us');

  // A stranger is kept out although the snippet is right.
  const blamesSnippet = (message) => message.text().includes('data-site');
  const logged = [];
  bob.page.on('console', (message) => logged.push(message));
  await opens(site.embed);
  await isKeptOut('Only members');
  assert.deepEqual(logged.filter(blamesSnippet).map((message) => message.text()), []);

  // Only the author of the page can correct a forum that is outside its site, so the console tells them.
  const explained = bob.page.waitForEvent('console', blamesSnippet);
  await Promise.all([explained, opens(site.embed.replace(/data-forum="[^"]+"/, 'data-forum="elsewhere"'))]);
  await isKeptOut('This chat is closed.');

  await act(site.id, { remove_site: {} });
  for (const line of [site.embed.replace(/ data-site="\w+"/, ''), site.embed.replaceAll(site.id, '0123456789abcdef')]) {
    await opens(line);
    await isKeptOut('This chat is closed.');
  }
  await bob.page.goto('about:blank');
  await page.goto('about:blank');
  for (const someone of [olga, bob]) {
    someone.troubles = someone.troubles.filter((trouble) => !/status of 40[34]/.test(trouble));
  }
};
