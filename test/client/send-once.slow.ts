// Older versions of Bun and Deno repeat other requests than the newest do.
import { oldRuntime } from "../system/package/old-runtime.ts";
import { testSendOnce } from "./send-once-scenarios.ts";

// Its `node:http` cannot be kept from reusing a connection.
testSendOnce("bun 1.2.0", () => oldRuntime("bun", "1.2.0"), ["commands", "a migration"]);
for (const version of ["1.3.14", "1.4.0"]) testSendOnce(`bun ${version}`, () => oldRuntime("bun", version));
testSendOnce("deno 2.8.0", () => oldRuntime("deno", "2.8.0"));
