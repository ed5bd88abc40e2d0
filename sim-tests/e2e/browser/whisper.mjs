// Ben whispers to Ann. Cleo, in the same forum, neither sees nor receives it. Then he whispers to both, and each message names its recipient.
import assert from 'node:assert/strict';
import { downloaded } from './downloads.mjs';

export default async (person) => {
  const [ann, ben, cleo] = [await person('Ann'), await person('Ben'), await person('Cleo')];
  let received = '';
  await cleo.page.exposeFunction('noteReceived', (text) => { received += text; });
  // The driver gives no body of a stream, so the page's own `fetch` is watched.
  await cleo.page.addInitScript(() => {
    const real = window.fetch;
    window.fetch = async (...request) => {
      const response = await real(...request);
      response.clone().body?.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write: window.noteReceived })).catch(() => {});
      return response;
    };
  });
  await Promise.all([ann.open(1), ben.open(2), cleo.open(3)]);

  await ann.say('hello, this is Ann');
  await ben.sees('hello, this is Ann');
  await ben.item('hello, this is Ann').locator('.author').click();
  await ben.place.locator('#whisper-banner').waitFor();
  const notices = ben.asksFor(/\/api\/v1\/typing/);
  await ben.say('between you and me');
  await ann.sees('between you and me');
  await ben.sees('between you and me');
  for (const someone of [ann, ben]) {
    assert.equal(await someone.item('between you and me').locator('.private').count(), 1, `${someone.name}: private`);
  }

  assert.deepEqual(notices, [], 'nobody is told that he types');
  await ben.place.locator('#whisper-cancel').click();
  await ben.say('and this is for everybody');
  for (const someone of [ann, ben, cleo]) {
    await someone.sees('and this is for everybody');
    assert.equal(await someone.item('for everybody').locator('.private').count(), 0, `${someone.name}: public`);
  }
  // Cleo has been given something newer than the whisper by now.
  assert.equal(await cleo.item('between you and me').count(), 0, 'Cleo does not see it');
  await cleo.page.reload();
  await cleo.sees('and this is for everybody');
  assert.equal(await cleo.item('between you and me').count(), 0, 'nor after loading the page again');
  assert.ok(received.includes('for everybody') && received.includes('"type":"added"'), 'her answers and events were looked at');
  assert.ok(!received.includes('between you'), 'nor was she sent it');

  // Ann has given no name. She is called the same in the list, in a search and in the file.
  const annsName = await ben.item('this is Ann').locator('.author').innerText();
  assert.match(annsName, /^Anon \d+$/);
  await cleo.isCalled('Cleo');
  await cleo.say('Cleo is here');
  for (const [said, whispered] of [['this is Ann', 'secret one, -5'], ['Cleo is here', 'secret two\n- @Ben']]) {
    await ben.item(said).locator('.author').click();
    await ben.say(whispered);
    await ben.sees(whispered.slice(0, 10));
  }
  const labelsIn = async (list) => (await ben.place.locator(`${list} > li:not(.goes-on)`).filter({ hasText: 'secret' }).locator('.private').allInnerTexts())
    .map((label) => label.replace(/[\u2068\u2069]/g, ''));
  const labels = [`Private, only for ${annsName}`, 'Private, only for Cleo'];
  assert.deepEqual(await labelsIn('#messages'), labels);

  await ben.looksFor('secret');
  await ben.place.locator('#found > li').first().waitFor();
  assert.deepEqual((await labelsIn('#found')).reverse(), labels);
  await ben.place.locator('#search-words').fill(annsName);
  await ben.place.locator('#search-words').press('Enter');
  await ben.place.locator('#found > li').filter({ hasText: 'this is Ann' }).waitFor();
  await ben.place.locator('#search-close').click();

  await ben.place.locator('#settings-open').click();
  const file = await downloaded(ben.page, () => ben.place.locator('#download').click());
  const bensName = await ben.item('secret two').locator('.author').innerText();
  const lines = [`"hello, this is Ann","${annsName}","",""`, `"secret one, -5","${bensName}","${annsName}"`, `"secret two\n- @Ben","${bensName}","Cleo"`];
  assert.deepEqual(lines.filter((line) => !file.includes(line)), [], file);
};
