// SPDX-License-Identifier: Apache-2.0
// The rules of scripts/lint-javascript.
import { createRequire } from "node:module";

const require = createRequire(new URL("../../build/javascript/", import.meta.url));
const globals = require("globals");

export default [
  require("@eslint/js").configs.recommended,
  {
    languageOptions: { ecmaVersion: 2022, globals: { ...globals.browser, ...globals.node } },
    rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" },
  },
  { files: ["tests/browser/**", "tests/gateway/**"], languageOptions: { sourceType: "commonjs" } },
  { files: ["bindings/js/**"], rules: { "no-restricted-globals": ["error", "Buffer", "process", "require", "window", "document"] } },
];
