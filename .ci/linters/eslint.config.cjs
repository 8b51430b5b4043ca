// SPDX-License-Identifier: Apache-2.0
// The shared configurations are npm packages, which the linters do without; the rules are therefore listed here.
const rules = `
  constructor-super eqeqeq for-direction getter-return no-async-promise-executor no-cond-assign no-const-assign
  no-constant-binary-expression no-debugger no-dupe-class-members no-dupe-else-if no-dupe-keys no-duplicate-case
  no-empty no-eval no-fallthrough no-func-assign no-global-assign no-loss-of-precision no-self-assign
  no-sparse-arrays no-this-before-super no-undef no-unreachable no-unsafe-finally no-unsafe-negation
  no-unsafe-optional-chaining no-unused-vars no-var prefer-const use-isnan valid-typeof
`.trim().split(/\s+/);

// ESLint itself runs in Node.js, so its globals are the ones that the linted files can use.
const names = [...Object.getOwnPropertyNames(globalThis), 'require', 'module', 'exports', '__dirname', '__filename'];
const globals = Object.fromEntries(names.map((name) => [name, 'readonly']));

module.exports = [
  {
    // The function also matches scripts without an extension.
    files: [() => true],
    languageOptions: { globals },
    rules: {
      ...Object.fromEntries(rules.map((name) => [name, 'error'])),
      // A module may bind a name such as `crypto`, which is also a global.
      'no-redeclare': ['error', { builtinGlobals: false }],
    },
  },
];
