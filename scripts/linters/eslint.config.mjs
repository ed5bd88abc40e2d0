// How `scripts/lint` checks new JavaScript files.
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  // Tests in Node pass functions to browsers, so one file can use the globals of both.
  { languageOptions: { globals: { ...globals.browser, ...globals.serviceworker, ...globals.node } } },
];
