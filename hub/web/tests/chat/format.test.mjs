import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { format, leavesOf } from '../../chat/core/format.js';
import { FILE_ENDINGS, SITE_ENDINGS } from '../../chat/core/links.js';

const show = (parts) => parts.map((part) => (part.kind === 'text' ? part.text : `${part.kind}(${part.children ? show(part.children) : part.href ?? part.text})`)).join('');

function check(cases, context) {
  for (const [typed, shown = typed] of cases) {
    assert.equal(show(format(typed, context)), shown);
  }
}

test('marks become spans', () => check([
  ['**a** _b_ `c` **d _e_**', 'strong(a) em(b) code(c) strong(d em(e))'],
  ['see\n```\n  let **a**;\n```\nend', 'seepre(  let **a**;)end'],
  ['**a `b** c` d**', 'strong(a code(b** c) d)'],
]));

test('ordinary text with the same signs stays as it is', () => check([
  'snake_case_name', '2 ** 3 ** 4', 'a@example.org', '__init__', '¯\\_(ツ)_/¯', '` alone', '****', 'x \uFFFC y', 'report.pdf', 'main.rs', 'e.g. 5.50', 'http://',
  'javascript:alert(1)', 'pay 5 dollars', '<b>&amp;</b>', 'src/example.com',
].map((text) => [text])));

test('code is literal', () => check([
  ['`go get example.com/a/long/path/that/goes/on/for/more/than/fifty/signs`', 'code(go get example.com/a/long/path/that/goes/on/for/more/than/fifty/signs)'],
  ['```SELECT\n* FROM a```', 'pre(SELECT\n* FROM a)'],
  ['`@Ann http://a.example/b.jpg`', 'code(@Ann http://a.example/b.jpg)'],
], { handles: ['Ann'] }));

test('a link ends where a reader expects', () => check([
  ['https://пример.срб/путь', 'link(https://пример.срб/путь)'],
  ['see example.org, or www.example.pl.', 'see link(http://example.org), or link(http://www.example.pl).'],
  ['docs.rs/serde and münchen.de', 'link(http://docs.rs/serde) and link(http://münchen.de)'],
  ['(https://a.example/b_(c))!', '(link(https://a.example/b_(c)))!'],
  ['[text](https://a.example/b)s', '[text](link(https://a.example/b))s'],
  ['"https://a.example/?q=1&r[]=2" <http://[::1]:80/>', '"link(https://a.example/?q=1&r[]=2)" <link(http://[::1]:80/)>'],
  ['请看https://a.example/页。好 https://a.example是', '请看link(https://a.example/页)。好 link(https://a.example)是'],
  ['http://a.example/?x=*, https://a.example/@Ann', 'link(http://a.example/?x=*), link(https://a.example/@Ann)'],
  ['https://a.example/b🎉', 'link(https://a.example/b)🎉'],
  ['https://a.example/@Ann/_x_', 'link(https://a.example/@Ann/_x_)'],
  ['**http://a.example/_x_**s', 'strong(link(http://a.example/_x_))s'],
  ['_see https://a.example/x_y_, or_', 'em(see link(https://a.example/x_y)), or_'],
  ['_example.org_ **example.org**', 'em(link(http://example.org)) strong(link(http://example.org))'],
  ['test@ is a forum', 'link(http://test.atomjump.com) is a forum'],
], { handles: ['Ann'] }));

test('of a long address it can be read where it leads', () => {
  const labels = ['https://bank.example@evil.example/', 'https://пример.срб/'].map((start) => format(start + 'x'.repeat(50))[0].label);
  assert.deepEqual(labels, ['evil.example/…', 'пример.срб/…']);
});

test('pictures, videos and payments are found as hubs find them', () => {
  check([
    ['http://hub/images/im/upl7-1.jpg http://a.example/B.JPG', 'picture(http://hub/images/im/upl7-1_HI.jpg) picture(http://a.example/B.JPG)'],
    ['Pay 5.50 pounds, repay 5 dollars', 'link(http://hub/pay?amount=5.50&currencyCode=GBP), repay 5 dollars'],
  ], { paymentPage: 'http://hub/pay' });
  assert.equal(format('youtu.be/a-1')[0].src, 'https://img.youtube.com/vi/a-1/0.jpg');
  const rust = readFileSync(new URL('../../../../proto/atomjump/src/text/domains.rs', import.meta.url), 'utf8');
  const [generic, countries, files] = [...rust.matchAll(/&str =\s+"([^"]+)"/g)].map(([, list]) => list.match(/[a-z]+/g));
  assert.deepEqual([SITE_ENDINGS, FILE_ENDINGS], [[...generic, ...countries], files]);
});

test('a mention is the longest whole name behind an at sign', () => check([
  ['@Ann Lee, @anon 12 and **@Zoë**!', 'mention(@Ann Lee), mention(@anon 12) and strong(mention(@Zoë))!'],
  ['@Ann-Marie @Anna x@Ann @Ann ➁ @nobody'],
  ['@Annさん @Ann Leeds @_a_b_', 'mention(@Ann)さん mention(@Ann) Leeds mention(@_a_b_)'],
], { handles: ['Ann', 'Ann Lee', 'Anon 12', 'Zoë', '_a_b_'] }));

const HOSTILE = [
  '**', '_', '`', '```', '\n', ' ', '@', 'a', '\uFFFC', '<', '>', '"', "'", '&lt;', '&quot;', '<script>', '</a>', '<b>', '</b>', '<br>', '<img src=x onerror=',
  '<a href="javascript:alert(1)">', '<a href=" JaVa\tscript:x">', "<a href='http://a.example/_b_'>", '<img src="data:text/html,x">', '<img src="https://a.example/b.jpg">',
  '<constructor>', '<a href=\'#\' onclick=\'whisper("1:2", "x", true)\'>x</a>: ',
  'javascript:', 'https://', '//', '.com', '.jpg', 'youtu.be/', '\\', '(', ')', '\u202E', 'pay 1 dollar', '%', ':', 'İ',
];

function assertHarmless(parts, typed) {
  for (const part of parts) {
    assert.match(part.kind, /^(?:text|link|picture|strong|em|code|pre|mention)$/, typed);
    assert.ok([part.href, part.src].every((url) => url === undefined || /^https?:$/.test(new URL(url).protocol)), typed);
    assertHarmless(part.children ?? [], typed);
  }
}

// `make corpus` tries a million.
test('hostile text gives only known kinds and web addresses, and formatting loses nothing but its marks', () => {
  let seed = 1;
  const below = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const withoutMarks = (text) => text.replace(/[*_`\n]/g, '');
  for (let left = Number(process.env.TEXTS ?? 20_000); left > 0; left -= 1) {
    const typed = Array.from({ length: below(30) }, () => HOSTILE[below(HOSTILE.length)]).join('');
    const parts = format(typed, { handles: ['a', 'a_**', '\uFFFC'], paymentPage: 'http://hub/pay' });
    assertHarmless(parts, typed);
    assert.equal(withoutMarks(leavesOf(parts).map(({ text }) => text).join('')), withoutMarks(typed.trimEnd()), typed);
  }
});
