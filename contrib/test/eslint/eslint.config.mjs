// The rules for new JavaScript. run.sh says which files are new.

import js from "@eslint/js";
import globals from "globals";

const markupProperties = ["innerHTML", "outerHTML", "insertAdjacentHTML"];

export default [
  js.configs.recommended,
  {
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: {
      eqeqeq: "error",
      "no-eval": "error",
      "no-shadow": "error",
      "no-var": "error",
      "prefer-const": "error",
      "no-restricted-properties": [
        "error",
        ...markupProperties.map((property) => ({ property, message: "Names and outputs come from users. Set them as text." })),
      ],
    },
  },
  {
    files: ["catalog/httpapi/ui/**/static/**"],
    languageOptions: { globals: globals.browser },
  },
  {
    ignores: ["catalog/httpapi/ui/**/static/**"],
    languageOptions: { globals: globals.node },
  },
  {
    // These tests run in Node, and send some of their functions to the browser.
    files: ["contrib/test/ui/**"],
    languageOptions: { globals: globals.browser },
  },
];
