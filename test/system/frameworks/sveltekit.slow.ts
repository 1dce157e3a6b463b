// Runs the manual's lines in SvelteKit, from the packed package. app.ts has the steps.
import { frameworkTest } from "./project.ts";

frameworkTest("the manual's app for SvelteKit reloads, builds, starts and stops", "sveltekit-child.ts", [
  "@sveltejs/kit@3.7.0",
  "@sveltejs/adapter-node@6.0.6",
  "@sveltejs/vite-plugin-svelte@7.4.0",
  "svelte@5.63.0",
  "vite@8.4.6",
]);
