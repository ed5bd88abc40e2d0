// Which forum a line shows on which page.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forumOf } from '../../widget/forum.js';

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

test('a line of an earlier release keeps the names of its forums', () => {
  const paths = ['/', '/tea/index.html', '/tea.html', '/a//b#/c', '/caf%C3%A9'];
  assert.deepEqual(paths.map((path) => nameOf('', path)), ['blog/', 'blog/tea', 'blog/tea.html', 'blog/a//b', 'blog/caf%C3%A9']);
  assert.equal(nameOf('true', '/x', 'https://example.org/tea/?p=2&a=1'), 'blog/tea?p=2&a=1');
  assert.deepEqual([nameOf(undefined, '/x'), nameOf('false', '/x'), nameOf('', '/x', 'http://')], ['blog', 'blog', 'blog/x']);
});
