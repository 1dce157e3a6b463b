// The manual's app for SvelteKit. sveltekit.slow.ts starts this program.
import { finish, FLAGS, tryApp } from "./app.ts";
import { filesUnder } from "./manual.ts";

const manual = filesUnder("SvelteKit");
await tryApp({
  client: "src/lib/server/consul.ts",
  develop: "node_modules/.bin/vite dev --host 127.0.0.1 --port 3000",
  build: "node_modules/.bin/vite build",
  start: "build/index.js",
  files: {
    ...manual,
    "vite.config.js": `import adapter from "@sveltejs/adapter-node";
import { sveltekit } from "@sveltejs/kit/vite";
export default { plugins: [sveltekit({ adapter: adapter() })] };`,
    "src/app.html": "<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>",
    "src/routes/built/+page.svelte": manual["src/routes/+page.svelte"],
    "src/routes/built/+page.server.ts": `export { load } from "../+page.server";\nexport const prerender = true;`,
    "src/routes/flags/+server.ts": `import { text } from "proconsul/client";
import { consul, edit } from "../../lib/server/consul";
export const GET = async () => new Response(${FLAGS});`,
  },
});
finish();
