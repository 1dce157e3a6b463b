// Connects to a port of localhost in each way that an app's client and storages do, with the runtime's own trust.
import { once } from "node:events";
import { connect } from "node:tls";
import { openStorage } from "../../../../runtimes/storage/unstorage.ts";
import { createClient } from "../../../../src/client/index.ts";

const port = Number(process.argv[2]);
const address = `https://localhost:${port}`;
const Service = { Service: "web", Address: "localhost", Port: port, Meta: { scheme: "https" } };
const discovery = createClient({
  fetch: async (url, init) =>
    url.startsWith(address) ? fetch(url, init) : Response.json([{ Node: {}, Service, Checks: [] }]),
}).discover("web");
// As ioredis does for `rediss://`.
const socket = connect({ host: "localhost", port }, () => socket.write("GET /redis HTTP/1.1\r\n\r\n"));
await Promise.allSettled([
  once(socket, "data"),
  createClient({ address, token: "secret" }).kv.put("client", "1"),
  discovery.fetch("/service/a"),
  openStorage(`${address}/storage`).then((storage) => storage.get("a")),
]);
process.exit(0);
