// Runs the manual's lines in Nuxt, from the packed package. app.ts has the steps.
import { frameworkTest } from "./project.ts";

frameworkTest("the manual's app for Nuxt reloads, builds, starts and stops", "nuxt-child.ts", ["nuxt@4.7.1"]);
