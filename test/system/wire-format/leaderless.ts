// A server that never becomes leader, because its disk never confirms a write.
import { MemoryLogStore } from "../../../src/host/memory-store.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";

class SilentLog extends MemoryLogStore {
  override append(): Promise<void> {
    return new Promise(() => {});
  }
}

/** Starts one; `stop` it when done. */
export function startLeaderlessAgent(): Promise<TestAgent> {
  return startTestAgent({ log: new SilentLog() });
}
