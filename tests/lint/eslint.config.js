// `make lint-scripts` names the files.
import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { languageOptions: { globals: globals.browser } },
  // The tests run in Node.js, and pass some functions to the browser.
  { files: ["tests/console/*.js"], languageOptions: { globals: globals.nodeBuiltin } },
];
