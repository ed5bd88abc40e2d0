// Which forum a line shows on which page.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { forumOf } from '../../widget/forum.js';
import { sha256 } from '../../widget/sha256.js';

const nameOf = (perPage, path, canonical = '') => forumOf({ forum: 'blog', perPage }, canonical, new URL(`https://example.org${path}`));

test('a page has one forum however its address is spelt', () => {
  const pages = {
    'blog/': ['/', '/index.html', '//', '/#/', '/#top', '/?session=secret'],
    'blog/blog/tea': ['/blog/tea', '/blog/tea/', '/blog/tea.html', '/blog//tea', '/blog/tea/index.php', '/blog/%74ea', '/blog/#/tea', '/#!/blog/tea?x'],
    'blog/coffee': ['/#/coffee', '/#!coffee', '/coffee.HTML'],
    'blog/Coffee': ['/Coffee'],
    'blog/café': ['/caf%C3%A9', '/caf%c3%a9', '/cafe%CC%81'],
    'blog/a%2Fb': ['/a%2fb'],
    'blog/100%': ['/100%'],
    'blog/tea.pdf': ['/tea.pdf'],
  };
  for (const [name, paths] of Object.entries(pages)) {
    assert.deepEqual(paths.map((path) => nameOf('normalized', path)), paths.map(() => name));
  }
  assert.equal(nameOf('normalized', '/x', 'https://www.example.org/tea.html?p=2&utm_source=mail&a=1'), 'blog/tea?a=1&p=2');
  assert.deepEqual(['/', '/tea', '/#/tea'].map((canonical) => nameOf('normalized', '/#/tea', `https://example.org${canonical}`)), Array(3).fill('blog/tea'));
});

test('a query tells pages apart, but not the ways to one page', () => {
  const session = '0123456789abcdef0123456789abcdef';
  const pages = [
    ['/article.php', '/article?utm_source=mail', '/article.php?ref=newsletter', `/article;jsessionid=${session}`],
    ['/article.php?id=42', '/article.php?gclid=1&id=42&fbclid=2&mc_cid=3&_ga=4', `/article.php?PHPSESSID=${session}&id=42#top`, '/#/article?id=42'],
    ['/article.php?id=43', `/article.php?id=43&sid=${session}`],
    ['/article.php?sid=42'],
    ['/article.php?sid=43'],
    ['/article.php?ref=A17'],
    ['/article.php?42'],
    ['/article.php?title=Green+tea&lang=de', '/article.php?lang=de&msclkid=1&title=Green%20tea'],
    ['/article.php?title=Black+tea&lang=de'],
  ];
  const names = pages.map((addresses) => [...new Set(addresses.map((address) => nameOf('url', address)))]);
  assert.deepEqual(names.filter((spellings) => spellings.length > 1), []);
  assert.equal(new Set(names.flat()).size, pages.length);
  assert.deepEqual(names.slice(0, 2).flat(), ['blog/article', 'blog/article?id=42']);
  assert.equal(nameOf('url', '/x?id=1', 'https://example.org/article.php?id=42'), 'blog/article?id=42');
});

test('a name has nothing of a query but its ids', () => {
  for (const query of ['token=hush', 'hush', 'code=123456', 'id=hush', 'id=1234567890123', 'email=hush@example.org']) {
    for (const name of [nameOf('url', `/a?p=7&${query}`), nameOf('url', '/a', `https://example.org/a?p=7&${query}`)]) {
      assert.match(name, /^blog\/a\?p=7&[0-9a-f]{20}$/);
    }
  }
});

test('the hash is SHA-256', () => {
  for (const text of [0, 1, 55, 56, 63, 64, 119, 120, 1000].map((length) => 'a'.repeat(length)).concat('茶 🍵')) {
    assert.equal(sha256(text), createHash('sha256').update(text).digest('hex'));
  }
});

test('a line of an earlier release keeps the names of its forums', () => {
  const paths = ['/', '/tea/index.html', '/tea.html', '/a//b#/c', '/caf%C3%A9'];
  assert.deepEqual(paths.map((path) => nameOf('', path)), ['blog/', 'blog/tea', 'blog/tea.html', 'blog/a//b', 'blog/caf%C3%A9']);
  assert.equal(nameOf('true', '/x', 'https://example.org/tea/?p=2&a=1'), 'blog/tea?p=2&a=1');
  assert.deepEqual(['', 'normalized'].map((perPage) => nameOf(perPage, '/a.php?id=42')), ['blog/a.php', 'blog/a']);
  assert.deepEqual([nameOf(undefined, '/x'), nameOf('false', '/x'), nameOf('', '/x', 'http://')], ['blog', 'blog', 'blog/x']);
});
