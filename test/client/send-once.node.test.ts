// When its connection breaks, no write is applied twice or falsely reported.
import { RUNTIMES } from "../support/process.ts";
import { testSendOnce } from "./send-once-scenarios.ts";

for (const runtime of RUNTIMES) testSendOnce(runtime);
