// `make lint-scripts` checks every script in deploy/, src/ and tests/.
import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

const readonly = (...names) => Object.fromEntries(names.map((name) => [name, "readonly"]));

export default [
  // Build output, a vendored library, and the stand-in for generated types.
  { ignores: ["**/target/", "deploy/typescript/dist/", "src/console/static/idiomorph.js", "tests/lint/schema.d.ts"] },
  js.configs.recommended,
  { languageOptions: { globals: globals.browser } },
  // The console's scripts share one scope.
  { files: ["src/console/static/console.js"], languageOptions: { globals: readonly("Idiomorph") } },
  { files: ["src/console/static/products.js"], languageOptions: { globals: readonly("REFRESH_MS", "TYPING_MS", "addScan", "all", "byId", "generation", "read") } },
  // The tests run in Node.js, and pass some functions to the browser.
  { files: ["tests/{console,openapi,typescript}/*.js", "deploy/typescript/*.js"], languageOptions: { globals: globals.nodeBuiltin } },
  ...typescript.configs.strict.map((config) => ({ ...config, files: ["**/*.ts"] })),
];
