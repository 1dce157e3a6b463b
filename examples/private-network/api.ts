// The private service. It knows nothing of Proconsul, and the app imports only its type.
import { Hono } from "hono";

/** Returns the service's routes. `version` shows which deployment has answered. */
export const createApi = (version: string) =>
  new Hono()
    .get("/health", (c) => c.text("ok\n"))
    .get("/products", (c) => c.json({ version, products: ["tea", "coffee"] }))
    .post("/orders/:id", (c) => {
      const id = c.req.param("id");
      console.log(`took order ${id}`);
      return c.json({ id }, 201);
    });

/** The routes, for Hono's `hc`. */
export type Api = ReturnType<typeof createApi>;
