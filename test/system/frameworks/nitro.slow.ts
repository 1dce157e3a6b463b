// Builds the manual's Nitro app with the driver for unstorage, from the packed package.
import { frameworkTest } from "./project.ts";

frameworkTest("the manual's app for Nitro stores its items, on Node and on Workers", "nitro-child.ts", [
  "nitropack@2.14.0",
]);
