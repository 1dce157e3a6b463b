// Serves the private service on Bun. `proconsul run` registers it, checks it and drains it.
import { createApi } from "./api.ts";

const server = Bun.serve({ port: 8080, fetch: createApi(process.env.VERSION ?? "v1").fetch });

// Callers have stopped coming by now, but a request may still be under way.
process.once("SIGTERM", () => server.stop());
