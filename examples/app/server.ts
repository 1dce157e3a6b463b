// A web server that knows nothing of Proconsul. `proconsul run` registers it, checks it and drains it.
import { createServer } from "node:http";
import { hostname } from "node:os";

const server = createServer((request, reply) => {
  reply.end(request.url === "/health" ? "ok\n" : `Hello from ${hostname()}\n`);
}).listen(8080);

// Callers have stopped coming by now, but a request may still be under way.
process.once("SIGTERM", () => server.close());
