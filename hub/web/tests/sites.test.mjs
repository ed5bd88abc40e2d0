// The pure parts of the owners' page.
import assert from 'node:assert/strict';
import test from 'node:test';
import { backdropFor } from '../sites/backdrop.js';
import { parseChanges } from '../sites/changes.js';
import { isDoubtful, overnightMinutes } from '../sites/periods.js';
import { zoneNames } from '../sites/zones.js';

test('only a night of more than twelve hours looks like a slip', () => {
  const periods = [
    ['09:00-17:00', 0, false], ['18:00-00:00', 0, false], ['00:00-00:00', 0, false], ['09:00-', 0, false], ['22:00-02:00', 240, false],
    ['20:00-08:00', 720, false], ['09:00-05:00', 1200, true], ['13:30-06:00', 990, true], ['09:00-09:00', 1440, true],
  ];
  for (const [period, ...expected] of periods) {
    assert.deepEqual([overnightMinutes(period), isDoubtful(period)], expected, period);
  }
});

test('each zone is listed once, also under its present name', () => {
  const names = zoneNames();
  assert.equal(new Set(names).size, names.length);
  for (const name of ['Europe/Kyiv', 'Asia/Kolkata', 'Asia/Ho_Chi_Minh', 'Asia/Kathmandu', 'America/Nuuk', 'Europe/Berlin', 'UTC']) {
    assert.ok(names.includes(name), name);
  }
  names.forEach((timeZone) => new Intl.DateTimeFormat('en', { timeZone }));
});

test('no text in a setting passes for another change', () => {
  const greeting = 'a"; mail: true → false; name: "b\n';
  const detail = `greeting: "" → ${JSON.stringify(greeting)}; mail_delay_s: 0 → 10; hold_words: ["a]","b"] → 40 entries; logo: "" → an image; saved_replies: ["hi"]`;
  assert.deepEqual(parseChanges(detail), [
    { name: 'greeting', before: '', after: greeting },
    { name: 'mail_delay_s', before: 0, after: 10 },
    { name: 'hold_words', before: ['a]', 'b'], after: { entries: 40 } },
    { name: 'logo', before: '', after: { isImage: true } },
    { name: 'saved_replies', after: ['hi'] },
  ]);
  assert.deepEqual(parseChanges(''), []);
  assert.equal(parseChanges('mail: true → false; something else'), null);
});

const PIXELS = { '.': [0, 0, 0, 0], 'W': [255, 255, 255, 255], 'w': [255, 255, 255, 120], 'B': [0, 0, 0, 255], 'Y': [255, 230, 0, 255] };

/** Each word is a row, and each letter a pixel. */
function picture(drawing) {
  const rows = drawing.split(' ');
  return { width: rows[0].length, height: rows.length, data: Uint8ClampedArray.from([...rows.join('')].flatMap((letter) => PIXELS[letter])) };
}

test('a logo gets a backdrop on which its outline can be seen', () => {
  const backdrops = [
    ['.B.', 255], ['.W.', 31], ['.w.', 31], ['www', 31], ['.Y.', 31], ['.W.B.', 128], ['WBW', 255], ['.BBB. .BWB. .BBB.', 255], ['...', undefined], ['WWW', undefined],
  ];
  for (const [drawing, red] of backdrops) {
    assert.equal(backdropFor(picture(drawing))?.color[0], red, drawing);
  }
  assert.deepEqual(backdropFor(picture('.... .BB. ....')).box, { left: 1, top: 1, right: 3, bottom: 2 });
});
