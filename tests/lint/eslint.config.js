// ESLint's and typescript-eslint's recommended rules, for browser and Node code.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

export default defineConfig(js.configs.recommended, typescript.configs.recommended, {
  languageOptions: { globals: { ...globals.browser, ...globals.node } },
}, {
  // The scripts' runtime is CommonJS, which QuickJS and a context of V8 can both load.
  files: ["crates/script/js/*.js"],
  rules: { "@typescript-eslint/no-require-imports": "off" },
}, {
  // A message may have no fields.
  files: ["**/generated/messages.ts"],
  rules: { "@typescript-eslint/no-empty-object-type": "off" },
});
