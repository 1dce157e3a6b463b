// The manual's app for Nuxt. nuxt.slow.ts starts this program.
import { finish, FLAGS, tryApp } from "./app.ts";
import { filesUnder } from "./manual.ts";

const manual = filesUnder("Nuxt");
await tryApp({
  client: "server/utils/consul.ts",
  develop: "node_modules/.bin/nuxt dev",
  build: "node_modules/.bin/nuxt build",
  start: ".output/server/index.mjs",
  files: {
    ...manual,
    "nuxt.config.ts": `export default defineNuxtConfig({
  compatibilityDate: "2026-12-01",
  telemetry: false,
  devtools: { enabled: false },
  routeRules: { "/built": { prerender: true } },
});`,
    "app/pages/built.vue": manual["app/pages/index.vue"],
    "server/routes/flags.ts": `import { text } from "proconsul/client";
import { consul, edit } from "../utils/consul";
export default defineEventHandler(async () => ${FLAGS});`,
  },
});
finish();
