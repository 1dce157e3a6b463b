// Runs the manual's lines in Next.js, from the packed package. app.ts has the steps.
import { frameworkTest } from "./project.ts";

frameworkTest("the manual's app for Next.js reloads, builds, starts and stops", "next-child.ts", [
  "next@16.5.3",
  "react@19.3.1",
  "react-dom@19.3.1",
  "@types/react@19.3.4",
  "@types/node@26.6.13",
  "typescript@6.0.3",
]);
