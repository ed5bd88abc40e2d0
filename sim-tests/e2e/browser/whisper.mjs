// Ben whispers to Ann. Cleo, in the same forum, neither sees nor receives it.
import assert from 'node:assert/strict';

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
};
