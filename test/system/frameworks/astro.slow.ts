// Runs the manual's configuration for Astro's sessions, from the packed package.
import { frameworkTest } from "./project.ts";

frameworkTest("the manual's sessions for Astro are shared by two servers, and have a TTL", "astro-child.ts", [
  "astro@7.5.3",
  "@astrojs/node@11.1.14",
]);
