// The client that the routes share. It sends nothing until a route uses it, so `next build` needs no agent.
import { after } from "next/server";
import { type Client, createClient } from "proconsul/client";

const address = process.env.CONSUL_HTTP_ADDR || "127.0.0.1:8500";
const isTls = /^(1|t|true)$/i.test(process.env.CONSUL_HTTP_SSL ?? "");

export const consul: Client = createClient({
  address: isTls ? address.replace(/^(https?:\/\/)?/, "https://") : address,
  token: process.env.CONSUL_HTTP_TOKEN,
  // Lets the client refresh its cache after a response.
  waitUntil: after,
});
