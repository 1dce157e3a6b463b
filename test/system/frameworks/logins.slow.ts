// Runs the manual's lines for Better Auth and hono-rate-limiter, from the packed package.
import { HONO } from "../package/hono-versions.ts";
import { frameworkTest } from "./project.ts";

frameworkTest("a magic link works once, and limits hold against 50 callers at once", "logins-child.ts", [
  "better-auth@1.7.30",
  "hono-rate-limiter@0.5.4",
  `hono@${HONO[4]}`,
  "unstorage@1.17.6",
  "typescript@6.0.3",
  "@types/node@26.6.13",
]);
