// A program that puts an agent together from the exported parts, as users of versions 0.1.0 and 0.2.0 had to.

export const AGENT_FROM_PARTS = `import { mkdirSync } from "node:fs";
import { createAgent, type RunningAgent } from "proconsul";
import { createClient } from "proconsul/client";
import { acquireDataDir, listenHttp, NodePlatform, openBlobs, openLogStore, parseAgentFlags, readConfig, withNodeId } from "proconsul/node";

// The same flags as \`proconsul agent\`, including -config-file.
const flags = parseAgentFlags(["-server", "-bootstrap-expect=1", "-data-dir=./data", "-bind=127.0.0.1", "-node=embedded"]);
if ("error" in flags) throw new Error(flags.error);
const read = readConfig(flags);
if ("errors" in read) throw new Error(read.errors.join("\\n"));

mkdirSync(read.config.dataDir, { recursive: true });
const lock = await acquireDataDir(read.config.dataDir);
const blobs = await openBlobs(read.config.dataDir);
// Load the node ID from the data directory, or create it.
const config = await withNodeId(read.config, blobs);
let running: RunningAgent | null = null;
const platform = new NodePlatform({
  log: await openLogStore(\`\${config.dataDir}/raft\`),
  blobs,
  report: (event) => {
    if (event.type === "log" && event.level === "error") console.error(event.message);
  },
  wake: () => running?.wake(),
});
running = await createAgent({ config, platform, stopped: (exitCode) => process.exit(exitCode) });
running.wake();

const http = await listenHttp(running.handle, { address: "127.0.0.1", port: 0, connectionsPerClientMax: 200 });
const consul = createClient({ address: \`http://127.0.0.1:\${http.port}\` });
await consul.kv.put("greeting", "hello");
const { value } = await consul.kv.get("greeting");
console.log(value === null ? "nothing" : new TextDecoder().decode(value.Value));

await http.close();
await running.stop();
await lock.release();
`;
