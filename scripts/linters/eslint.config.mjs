// How `scripts/lint` checks new JavaScript files.
import js from '@eslint/js';
import globals from 'globals';

/** Modules export these names of globals. So they must reach the globals themselves through `window`. */
const SHADOWED = ['moveTo', 'scroll', 'when'];
/** The widget declares these names of globals. */
const DECLARED = ['find', 'name', 'opener'];
const RESERVED = Object.keys({ ...globals.builtin, ...globals.browser }).filter((name) => !SHADOWED.includes(name));

/**
 * Returns the restriction that forbids declaring any of these globals' names.
 * @param {string[]} names
 */
const declarationOf = (names) => ({
  selector: `:matches(VariableDeclarator, FunctionDeclaration)[id.name=/^(${names.join('|')})$/]`,
  message: 'A global has this name.',
});
const COMPOUND_DECLARATION = declarationOf(RESERVED.filter((name) => /^.+[A-Z]/.test(name)));
/** The linker cannot tell these from objects and variables, and would rename a word in only some of its places. */
const AMBIGUOUS_FORM = {
  selector: ':matches(SwitchCase, LabeledStatement, BlockStatement, Program) > BlockStatement, :matches(MethodDefinition, Property)[value.generator=true]',
  message: 'The linker cannot shorten names beside such a block or generator method. Use a function.',
};

export default [
  js.configs.recommended,
  // Tests in Node pass functions to browsers, so one file can use the globals of both.
  { languageOptions: { globals: { ...globals.browser, ...globals.serviceworker, ...globals.node } } },
  // The hub's linker joins lines.
  { files: ['hub/web/{chat,sites,widget}/**'], rules: { semi: 'error' } },
  // The linker declares exports for the whole script, where they would hide globals.
  {
    files: ['hub/web/{assist,chat,dashboard,sites,widget}/**'],
    rules: { 'no-restricted-exports': ['error', { restrictedNamedExports: RESERVED }], 'no-restricted-globals': ['error', ...SHADOWED] },
  },
  // The linker shortens each name that the widget declares, also where that name means a global.
  {
    files: ['hub/web/widget/**'],
    rules: {
      'no-restricted-globals': ['error', ...SHADOWED, ...DECLARED],
      'no-restricted-syntax': ['error', AMBIGUOUS_FORM, declarationOf(RESERVED.filter((name) => !DECLARED.includes(name)))],
    },
  },
  // In pages, it does so only for names of several words.
  { files: ['hub/web/{assist,chat,sites}/**'], rules: { 'no-restricted-syntax': ['error', AMBIGUOUS_FORM, COMPOUND_DECLARATION] } },
  // What a run of a page starts must end with it.
  {
    files: ['hub/web/{chat,sites}/**'],
    ignores: ['hub/web/chat/state/lifetime.js', 'hub/web/chat/view/dom.js', 'hub/web/sites/app/**'],
    rules: {
      'no-restricted-syntax': ['error', AMBIGUOUS_FORM, COMPOUND_DECLARATION, {
        selector: 'Identifier[name=/^set(Timeout|Interval)$/], MemberExpression[object.name=/^(window|document)$/][property.name=addEventListener]',
        message: 'Use later, every, sleep or listen of chat/state/lifetime.js.',
      }],
    },
  },
];
