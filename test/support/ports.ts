// Gives tests ports for servers that they start later.
import { createServer, type Server } from "node:net";

/** Stay below the ephemeral range, where an outgoing connection can take any port at any time. */
const PORT_MIN = 10_000;
const PORT_MAX = 32_000;
const BLOCK = 20;

/** The ports of this process's blocks that it has not handed out yet. */
const ownPorts: number[] = [];

/** TCP ports that nothing listens on now, and that no other test gets while this process runs. */
export async function freePorts(count: number): Promise<number[]> {
  const found: number[] = [];
  while (found.length < count) {
    const port = ownPorts.pop();
    if (port === undefined) await claimBlock();
    else if (await isFree(port)) found.push(port);
  }
  return found;
}

/** Test files run side by side. A block belongs to the process that listens on its first port. */
async function claimBlock(): Promise<void> {
  const first = PORT_MIN + BLOCK * Math.floor((Math.random() * (PORT_MAX - PORT_MIN)) / BLOCK);
  const claim = await listenOn(first);
  if (claim === null) return;
  claim.unref();
  for (let port = first + 1; port < first + BLOCK; port++) ownPorts.push(port);
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenOn(port);
  if (server !== null) await new Promise((closed) => server.close(closed));
  return server !== null;
}

function listenOn(port: number): Promise<Server | null> {
  const server = createServer();
  return new Promise((resolve) => {
    server
      .once("error", () => resolve(null))
      .listen({ port, host: "127.0.0.1", exclusive: true }, () => resolve(server));
  });
}
