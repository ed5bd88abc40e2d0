// No test, but a measurement (docs/contributing/benchmarks.md): a film of 200 MB is played from places all over it, first by somebody who has it from the
// hub, and then by somebody else. Then 50 MB of it go from one page to the other, and it is seen how long either is busy at a stretch.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seeks } from './assist.mjs';
import { please } from './people.mjs';
import { hasAgreed } from './shop.mjs';
import { pictureOf, writeFilm } from './webm.mjs';

const BYTES = 200_000_000;
const MOVED = 50_000_000;
const SEEKS = 20;
const SIZE = { width: 640, height: 360 };
const FILM = '/loop-film.webm';

/** Pictures of noise, which nothing makes shorter. */
async function draw({ page }, count) {
  const drawn = await page.evaluate(async ([{ width, height }, all]) => {
    const canvas = Object.assign(document.createElement('canvas'), { width, height });
    const context = canvas.getContext('2d', { alpha: false });
    const pictures = [];
    while (pictures.length < all) {
      const noise = context.createImageData(width, height);
      noise.data.forEach((_, at) => { noise.data[at] = at % 4 === 3 ? 255 : Math.random() * 256; });
      context.putImageData(noise, 0, 0);
      const blob = await new Promise((resolve) => { canvas.toBlob(resolve, 'image/webp', 0.9); });
      const url = await new Promise((resolve) => {
        const reader = Object.assign(new FileReader(), { onload: () => resolve(reader.result) });
        reader.readAsDataURL(blob);
      });
      pictures.push(url.split(',')[1]);
    }
    return pictures;
  }, [SIZE, count]);
  return drawn.map((base64) => pictureOf(Buffer.from(base64, 'base64')));
}

/** Plays from each of these seconds. Milliseconds until there was a picture, in order, and how many pieces the hub was asked for. */
async function plays(someone, seconds) {
  const asked = someone.asksFor(/\.piece$/);
  const waits = await seeks(someone.page.frameLocator('#messages .player').locator('video'), seconds);
  return { waits: waits.sort((a, b) => a - b), asked: asked.length };
}

/** Gets so much of the film in a client of its own. Milliseconds: how long it took, and how long the page was busy at a stretch. */
const gets = ({ page }) => page.evaluate(async ([path, most]) => {
  const [{ Client }, { LIST, Pieces }, { randomName }] = await Promise.all(
    ['client', 'pieces', 'hash'].map((name) => import(`/assist/${name}.js`)),
  );
  const address = new URL(`/assist?${new URLSearchParams({ passcode: document.getElementById('passcode-hidden').value })}`, document.baseURI);
  const client = new Client(() => address.href.replace('http', 'ws'), randomName());
  const names = await (await fetch(`/assist/names?paths=${path}${LIST}`)).json();
  const film = await Pieces.open(client, new URL(path, document.baseURI).href, names[path + LIST]);
  let [longest, last] = [0, performance.now()];
  const look = () => {
    const now = performance.now();
    longest = Math.max(longest, now - last);
    last = now;
  };
  window.busy = () => longest; // it goes on while others have it from here
  setInterval(look, 1);
  const begun = performance.now();
  for (let at = 0; at < most;) {
    at += (await film.after(at)).length;
  }
  return performance.now() - begun;
}, [FILM, MOVED]);

export default async (person) => {
  const ann = await person('Ann');
  await hasAgreed(ann.page);
  await ann.open(1);
  const folder = await mkdtemp(join(tmpdir(), 'loop-film-'));
  const length = await writeFilm(join(folder, FILM), BYTES, await draw(ann, 7), SIZE);
  await please(`hubctl static publish ${folder}`);
  await rm(folder, { recursive: true });
  await ann.say(`watch ${new URL(FILM, ann.address(1))}`);

  // Multiples of an irrational number are spread evenly, and are the same in every run.
  const places = Array.from({ length: SEEKS }, (_, at) => (((at + 1) * Math.SQRT2) % 1) * (length - 1));
  const ben = await person('Ben');
  await hasAgreed(ben.page);
  for (const someone of [ann, ben]) {
    await someone.open(1);
    const { waits, asked } = await plays(someone, places);
    const [middle, last] = [waits[SEEKS >> 1], waits.at(-1)].map(Math.round);
    console.log(`${someone.name}: ${SEEKS} places of ${BYTES / 1e6} MB, a picture after ${middle} ms, ${last} ms at most; `
      + `the hub was asked for ${asked} pieces`);
  }
  for (const someone of [ann, ben]) {
    const took = await gets(someone);
    const busy = await Promise.all([ann, ben].map(({ page }) => page.evaluate(() => window.busy?.() ?? 0)));
    console.log(`${someone.name}: ${MOVED / 1e6} MB in ${(took / 1000).toFixed(1)} s; no page was busy for more than `
      + `${Math.ceil(Math.max(...busy))} ms at a stretch`);
  }
};
