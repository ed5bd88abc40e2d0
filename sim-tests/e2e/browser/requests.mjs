// A customer sends documents to a desk, and then asks for her data and for its erasure. The team writes notes meanwhile. At last the
// owner removes the desk. With SCREENSHOTS=folder, each view is saved there.
import assert from 'node:assert/strict';
import { act } from './conversation.mjs';
import { downloaded } from './downloads.mjs';
import { customer, draftOf, logsIn, opens, openShop } from './inbox.mjs';
import { hubs } from './people.mjs';
import { DESKTOP, isFine } from './support.mjs';

const OWNER = 'rita@tea.example';
const PDF = '%PDF-1.7\nan invoice\n%%EOF\n';
const NAME = 'Rechnung <b>März_1.pdf';

const attaches = ({ place }, name, type, content) => place.locator('#picture-file').evaluate((chooser, file) => {
  const chosen = new DataTransfer();
  chosen.items.add(new File([file.content], file.name, { type: file.type }));
  Object.assign(chooser, { files: chosen.files }).dispatchEvent(new Event('change'));
}, { name, type, content });

const isTold = ({ place }, words) => place.locator('#composer-said').filter({ hasText: words }).waitFor();

async function chooses({ page }, entry) {
  if (!await page.locator('.conversation .menu[open]').count()) {
    await page.locator('.conversation .menu summary').click();
  }
  await page.getByRole('button', { name: entry }).click();
}

async function sendsDocuments({ ann, rita }) {
  await ann.place.getByRole('button', { name: 'Add a picture or a PDF file' }).waitFor();
  await attaches(ann, 'offer.pdf', 'application/pdf', '<html>no PDF');
  await isTold(ann, 'You can send pictures and PDF files');
  await attaches(ann, 'IMG_1.HEIC', 'image/heic', '\0\0\0\x18ftypheic');
  await isTold(ann, 'Save it as a JPEG');
  await attaches(ann, NAME, '', PDF);
  await ann.place.locator('#pictures .document').waitFor();
  await isFine(ann, 'document-attached');
  await ann.say('Here is my invoice');
  await ann.sees('Here is my invoice');

  await rita.page.locator('.row').filter({ hasText: NAME }).waitFor();
  await opens(rita, 'Here is my invoice');
  const link = rita.item('Here is my invoice').locator('a.document');
  assert.equal(await link.textContent(), NAME);
  const served = await fetch(await link.evaluate(({ href }) => href));
  assert.match(served.headers.get('content-disposition'), /^attachment; .*Rechnung%20%3Cb%3EM%C3%A4rz%5F1\.pdf$/);
  assert.equal(await served.text(), PDF);
}

async function writesNotes({ ann, rita }) {
  const notices = [];
  rita.page.on('request', (request) => /api\/v1\/typing/.test(request.url()) && notices.push(request.postData()));
  await rita.place.getByRole('button', { name: 'Write a note for the team' }).click();
  await rita.type('She has paid twice');
  await rita.place.locator('#whisper-banner').filter({ hasText: 'only the team sees this' }).waitFor();
  await isFine(rita, 'note-typed');

  // The words of a note never become an answer, not even after a reload.
  await rita.place.getByRole('button', { name: 'Answer the customer' }).click();
  assert.equal(await draftOf(rita), '');
  await rita.place.getByRole('button', { name: 'Write a note for the team' }).click();
  await rita.page.reload();
  await rita.place.locator('#whisper-banner').filter({ hasText: 'only the team sees this' }).waitFor();
  await rita.place.locator('#send').click();
  await rita.item('paid twice').filter({ hasText: 'Note: only the team sees this' }).waitFor();
  await rita.place.getByRole('button', { name: 'Answer the customer' }).click();
  await act(rita, 'paid twice', 'reply');
  await rita.say('Refund it');
  await rita.item('Refund it').filter({ hasText: 'Note: only the team sees this' }).waitFor();
  assert.deepEqual(notices, []);

  await rita.place.getByRole('button', { name: 'Answer the customer' }).click();
  await rita.say('Thank you\nWe will refund you');
  await ann.sees('We will refund you');
  assert.doesNotMatch(await ann.place.locator('body').innerText(), /paid twice|Refund it|note/i);
  await isFine(rita, 'notes');
}

async function servesHerRequests({ rita }) {
  const { page } = rita;
  await rita.comesToFront();
  const copy = await downloaded(page, () => chooses(rita, 'Download the conversation'));
  assert.match(copy, /Here is my invoice[^]*\n {4}Thank you\n {4}We will refund you\n$/);
  assert.doesNotMatch(copy, /paid twice/);
  assert.ok(copy.includes(`${NAME}: http`), copy);
  await isFine(rita, 'conversation-menu');
  assert.match(await downloaded(page, () => chooses(rita, 'Download it with the notes')), /only the team sees this\n {4}She has paid twice/);
  const { messages } = JSON.parse(await downloaded(page, () => chooses(rita, 'Export this person’s data')));
  assert.deepEqual(messages.map(({ note }) => note), [false, false]);

  await page.frameLocator('iframe:visible').locator('#message').fill('An unsent word');
  await page.waitForFunction(() => JSON.stringify(window.localStorage).includes('An unsent word'));
  await page.evaluate(() => { window.confirm = () => true; });
  await chooses(rita, 'Erase this person’s data');
  await page.locator('#said').filter({ hasText: /Their data is (being )?erased/ }).waitFor();
  await page.locator('.row').filter({ hasText: 'Thank you' }).or(page.locator('.row').filter({ hasText: NAME })).waitFor({ state: 'detached' });
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(window.localStorage)), /An unsent word/);
}

async function removesTheDesk({ rita, desk }) {
  const { page } = rita;
  await (await customer(desk, 'Ben')).writes('Anybody there?');
  await page.locator('#tabs [value=settings]').click();
  await page.getByRole('button', { name: 'Remove the site' }).click();
  await page.locator('#said').filter({ hasText: /Mill Lane Tea.* has been removed, and the server erases its conversations/ }).waitFor();
  assert.equal(await page.getByRole('button', { name: 'Remove the site' }).count(), 0);
  await isFine(rita, 'desk-removed');
}

export default async (person) => {
  const [desk] = await openShop(OWNER);
  await desk.act({ change_settings: { origins: { values: [] } } });
  const day = { rita: await person('Rita'), ann: await person('Ann'), desk };
  await day.rita.page.setViewportSize(DESKTOP);
  await logsIn(day.rita, OWNER, `#${desk.id}/open`);
  await day.ann.comesToFront();
  await day.ann.page.goto(`${hubs[0]}/search-secure.php?uniqueFeedbackId=${desk.id}/chat`);
  day.ann.place = day.ann.page;
  for (const part of [sendsDocuments, writesNotes, servesHerRequests, removesTheDesk]) {
    await part(day);
  }
};
