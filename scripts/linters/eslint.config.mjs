// How `scripts/lint` checks new JavaScript files.
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  // Tests in Node pass functions to browsers, so one file can use the globals of both.
  { languageOptions: { globals: { ...globals.browser, ...globals.serviceworker, ...globals.node } } },
  // The hub's linker joins lines.
  { files: ['hub/web/{chat,sites,widget}/**'], rules: { semi: 'error' } },
];
