// ESLint's and typescript-eslint's recommended rules, for browser and Node code.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

export default defineConfig(js.configs.recommended, typescript.configs.recommended, {
  languageOptions: { globals: { ...globals.browser, ...globals.node } },
}, {
  // A message may have no fields.
  files: ["**/generated/messages.ts"],
  rules: { "@typescript-eslint/no-empty-object-type": "off" },
});
