import assert from 'node:assert/strict';
import test from 'node:test';
import { format, plainText } from '../../chat/core/format.js';
import { decompose, parseMarkup } from '../../chat/core/markup.js';

const decode = (text) => text.replaceAll('&lt;', '<').replaceAll('&quot;', '"').replaceAll('&amp;', '&');
const show = (parts) => parts.map((part) => (part.children ? `${part.kind}(${show(part.children)})` : part.text ?? `${part.kind}(${part.href})`)).join('');
const formatted = (markup, names) => show(format(parseMarkup(markup, decode).tokens, names));

test('marks become spans', () => {
  assert.equal(formatted('**a** _b_ `c` **d _e_**'), 'strong(a) em(b) code(c) strong(d em(e))');
  assert.equal(formatted('see\n```rust\n  let **a**;\n```\nend'), 'seepre(  let **a**;)end');
  assert.equal(formatted('@Ann Lee, @Anon 12 and @Zoë!', ['Ann Lee']), 'mention(@Ann Lee), mention(@Anon 12) and mention(@Zoë)!');
});

test('ordinary text with the same signs stays as it is', () => {
  for (const text of ['snake_case_name', '2 ** 3 ** 4', 'a@example.org', '__init__', '¯\\_(ツ)_/¯', '` alone', '****', 'x \uFFFC y']) {
    assert.equal(formatted(text), text);
  }
});

test('a link is kept whole in bold text, and is text in code', () => {
  const link = '<a target="_blank" href="http://a.example/_x_">Expand</a>';
  assert.equal(formatted(`**${link}**`), 'strong(link(http://a.example/_x_))');
  assert.equal(formatted(`\`${link}\``), 'code(http://a.example/_x_)');
});

test('the author is read from the handler', () => {
  const { author, tokens } = parseMarkup('<a href=\'#\' onclick=\'whisper("1.2.3.4:56", "O\\x27Neil", true); return false;\'>O\'Neil</a>: hi', decode);
  assert.deepEqual(author, { address: '1.2.3.4:56', user: 56, name: "O'Neil", shown: "O'Neil" });
  assert.deepEqual(tokens, [{ kind: 'text', text: 'hi' }]);
});

test('a message is edited without the addresses of its pictures', () => {
  const picture = 'http://hub/images/im/upl7-1.jpg';
  assert.deepEqual(decompose(parseMarkup(`look <img src="${picture}"> `, decode).tokens), { text: 'look', pictures: [picture] });
});

const HOSTILE = [
  '**', '_', '`', '```', '\n', ' ', '@', 'a', '\uFFFC', '<', '>', '"', "'", '&lt;', '&quot;', '<script>', '</a>', '<b>', '</b>', '<br>', '<img src=x onerror=',
  '<a href="javascript:alert(1)">', '<a href=" JaVa\tscript:x">', "<a href='http://a.example/_b_'>", '<img src="data:text/html,x">', '<img src="https://a.example/b.jpg">',
  '<constructor>', '<a href=\'#\' onclick=\'whisper("1:2", "x", true)\'>x</a>: ',
];

function assertHarmless(parts, markup) {
  for (const part of parts) {
    assert.match(part.kind, /^(?:text|link|picture|strong|em|code|pre|mention)$/, markup);
    assert.ok([undefined, 'strong', 'em'].includes(part.style), markup);
    assert.ok([part.href, part.src].every((url) => url === undefined || /^https?:$/.test(new URL(url).protocol)), markup);
    assertHarmless(part.children ?? [], markup);
  }
}

// `make corpus` tries a million.
test('hostile markup gives only known kinds and web addresses, and formatting loses nothing but its marks', () => {
  let seed = 1;
  const below = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const withoutMarks = (text) => text.replace(/```[\w+#-]*\n|[*_`\n]/g, '').replace(/a/g, '');
  for (let left = Number(process.env.TEXTS ?? 20_000); left > 0; left -= 1) {
    const markup = Array.from({ length: below(30) }, () => HOSTILE[below(HOSTILE.length)]).join('');
    const { tokens } = parseMarkup(markup, decode);
    const parts = format(tokens);
    assertHarmless(parts, markup);
    if (tokens.every(({ kind }) => kind === 'text')) {
      assert.equal(withoutMarks(plainText(parts, '')), withoutMarks(plainText(tokens, '')), markup);
    }
  }
});
