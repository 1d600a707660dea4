// `make lint-scripts` names the files.
import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

export default [
  js.configs.recommended,
  { languageOptions: { globals: globals.browser } },
  // The tests run in Node.js, and pass some functions to the browser.
  { files: ["tests/{console,typescript}/*.js", "deploy/typescript/*.js"], languageOptions: { globals: globals.nodeBuiltin } },
  ...typescript.configs.strict.map((config) => ({ ...config, files: ["**/*.ts"] })),
];
