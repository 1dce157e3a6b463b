// The client that the routes share. It sends nothing until a route uses it, so `next build` needs no agent.
import { after } from "next/server";
import { type Client, createClient } from "proconsul/client";

export const consul: Client = createClient({
  address: process.env.CONSUL_HTTP_ADDR,
  token: process.env.CONSUL_HTTP_TOKEN,
  // Lets the client refresh its cache after a response.
  waitUntil: after,
});
