// When its connection breaks, no write is applied twice or falsely reported.
import { RUNTIMES } from "../system/conformance/agent-process.ts";
import { testSendOnce } from "./send-once-scenarios.ts";

for (const runtime of RUNTIMES) testSendOnce(runtime);
