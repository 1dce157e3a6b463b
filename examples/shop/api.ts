// The shop's API, on Bun. VERSION says which side of the canary this copy is on.
import { createClient } from "proconsul/client";

const { VERSION = "v1", ADDRESS = "127.0.0.1", PORT = "0", CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN } = process.env;
const consul = createClient({ address: CONSUL_HTTP_ADDR, token: CONSUL_HTTP_TOKEN });

const server = Bun.serve({
  hostname: ADDRESS,
  port: Number(PORT),
  fetch: (): Response => Response.json({ version: VERSION, port: server.port }),
});

const service = { Name: "api", Address: ADDRESS, Port: server.port, Meta: { version: VERSION } };
await consul.register(service, { startAnyway: true });

async function stop(): Promise<void> {
  await consul.close();
  // The gateway notices within seconds that this copy has left. Until then, it still sends requests.
  await Bun.sleep(10_000);
  await server.stop();
}
process.once("SIGTERM", stop).once("SIGINT", stop);
console.log(`api ${VERSION} listens on port ${server.port}`);
