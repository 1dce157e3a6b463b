// A scene: an agent on an address of its own, and `few-ports-child.ts` on the scene's runtime.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { promisify } from "node:util";
import { runtimeCommand, type RuntimeName, startAgentProcess, toolCommand } from "../../support/process.ts";
import { sceneCommand, shell } from "./namespace.ts";

/** Linux reuses a port in TIME_WAIT only for loopback addresses. */
const HOST = "192.0.2.1";

sceneCommand();
shell(`ip address add ${HOST}/32 dev lo`);
const agent = await startAgentProcess(toolCommand("node"), { args: [`-client=127.0.0.1 ${HOST}`] });
const redirector = createServer((request, response) => {
  const location = `http://${HOST}:${agent.ports["http"]}${request.url}`;
  request.resume().on("end", () => response.writeHead(307, { location }).end());
});
await once(redirector.listen(8307, HOST), "listening");
const [program, ...words] = runtimeCommand(process.env["SCENE_RUNTIME"] as RuntimeName);
const child = [join(import.meta.dirname, "few-ports-child.ts"), HOST, `${agent.ports["http"]}`];
await promisify(execFile)(program!, [...words, ...child], { env: { ...process.env, NO_PROXY: "*", no_proxy: "*" } });
process.exit(0);
