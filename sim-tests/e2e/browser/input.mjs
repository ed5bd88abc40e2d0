// Whatever Ann types, pastes or chooses is taken as she means it, or answered.
import assert from 'node:assert/strict';

const SVG = '<svg xmlns="http://www.w3.org/2000/svg" width="80" height="40"><rect width="80" height="40" fill="teal"/></svg>';
const FRAME = '21f904000a0000002c0000000001000100000202440100';
const ANIMATED_GIF = Buffer.from(`47494638396101000100800000000000ffffff${FRAME}${FRAME}3b`, 'hex');

/** A picture of one colour, as a file's bytes. */
const drawn = async ({ page }, ...how) => Buffer.from(await page.evaluate(([width, height, colorSpace, fillStyle]) => {
  const canvas = Object.assign(document.createElement('canvas'), { width, height });
  Object.assign(canvas.getContext('2d', { colorSpace }), { fillStyle }).fillRect(0, 0, width, height);
  return canvas.toDataURL('image/png').split(',')[1];
}, how), 'base64');

// A hub may take a minute for an image, and an unoptimised one on a busy machine needs much of that for two million pixels.
const UPLOADED_WITHIN = 65_000;

/** Its size and its first pixel, as Ben's browser shows the file behind a message's picture. */
async function opened(ben, words) {
  return ben.item(words).locator('a.picture').evaluate(async ({ href }) => {
    const image = Object.assign(new Image(), { src: href });
    await image.decode();
    const context = document.createElement('canvas').getContext('2d');
    context.drawImage(image, 0, 0);
    return { size: [image.naturalWidth, image.naturalHeight], pixel: [...context.getImageData(0, 0, 1, 1).data] };
  }, undefined, { timeout: UPLOADED_WITHIN });
}

async function keys(ann, ben) {
  const entry = ann.place.locator('#message');
  await entry.fill('  一行目');
  // Safari ends the composition first, and then sends the key.
  await entry.evaluate((field) => field.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter', keyCode: 229, bubbles: true, cancelable: true })));
  await entry.press('Shift+Enter');
  await ann.page.keyboard.insertText('\tsecond line');
  await entry.press('Enter');
  assert.equal(await ben.item('一行目').locator('.words').innerText(), '  一行目\n\tsecond line');

  const isTaken = await entry.evaluate((field) => {
    const event = new Event('paste', { bubbles: true, cancelable: true });
    const files = [new File(['x'], 'image.png', { type: 'image/png' })];
    return field.dispatchEvent(Object.assign(event, { clipboardData: { files, getData: () => 'a\tb\r\n1\t2' } }));
  });
  assert.deepEqual([isTaken, await ann.place.locator('#pictures li').count()], [true, 0], 'cells of a spreadsheet are pasted as text');

  await ann.fills('x'.repeat(4002));
  await entry.press('Enter');
  await ann.place.locator('#composer-said').filter({ hasText: 'too many: 2' }).waitFor();
  assert.equal((await entry.inputValue()).length, 4002);
  await entry.fill('');
}

async function files(ann, ben) {
  const choose = (name, mimeType, buffer) => ann.place.locator('#picture-file').evaluate((chooser, file) => {
    const chosen = new DataTransfer();
    chosen.items.add(new File([Uint8Array.from(atob(file.data), (byte) => byte.charCodeAt(0))], file.name, { type: file.mimeType }));
    Object.assign(chooser, { files: chosen.files }).dispatchEvent(new Event('change'));
  }, { name, mimeType, data: buffer.toString('base64') });
  const isTold = (words) => ann.place.locator('#composer-said').filter({ hasText: words }).waitFor();
  await choose('offer.pdf', 'application/pdf', Buffer.from('%PDF-1.7'));
  await isTold('\u2068offer.pdf\u2069 cannot be read');
  await choose('dance.gif', 'image/gif', ANIMATED_GIF);
  await isTold('still picture');
  await ann.place.locator('#pictures .remove').click();

  const release = await ann.holdsBack('**/api/v1/images');
  await choose('logo.svg', 'image/svg+xml', Buffer.from(SVG));
  await ann.say('a drawing');
  await isTold('as soon as the file has arrived');
  release();
  assert.deepEqual((await opened(ben, 'a drawing')).size, [80, 40]);
  await ann.page.unrouteAll();

  await choose('long.png', 'image/png', await drawn(ann, 540, 4500, 'srgb', 'teal'));
  await ann.say('a screenshot');
  assert.deepEqual((await opened(ben, 'a screenshot')).size, [540, 4500]);
  await choose('photo.png', 'image/png', await drawn(ann, 40, 40, 'display-p3', 'rgb(220 40 40)'));
  await ann.say('a wide gamut');
  const { pixel } = await opened(ben, 'a wide gamut');
  assert.ok([220, 40, 40].every((value, at) => Math.abs(pixel[at] - value) < 6), `${pixel}`);
}

/** A draft outlasts an empty tab that is closed after its own. */
async function tabs(ann) {
  const other = await ann.page.context().newPage();
  await other.goto(ann.address(1));
  await other.locator('#message').fill('a draft');
  await other.goto('about:blank');
  await ann.page.waitForFunction(() => JSON.stringify(localStorage).includes('a draft'));
  await other.close();
  await ann.open(1);
  assert.equal(await ann.place.locator('#message').inputValue(), 'a draft');
}

export default async (person) => {
  const [ann, ben] = [await person('Ann'), await person('Ben')];
  await Promise.all([ann.open(1), ben.open(2)]);
  await keys(ann, ben);
  await files(ann, ben);
  await tabs(ann);
};
