// Valid commands for the URLs that servers check.
import type { Command } from "../../src/state/command.ts";
import { check, service } from "./fixtures.ts";

const spec = {
  kind: "http",
  url: "https://a.example",
  method: "",
  headers: { a: ["b"] },
  body: "",
  disableRedirects: false,
  tlsServerName: "",
  tlsSkipVerify: false,
  intervalMs: 1000,
  timeoutMs: 1000,
  successBeforePassing: 0,
  failuresBeforeWarning: 0,
  failuresBeforeCritical: 0,
  deregisterCriticalServiceAfterMs: 0,
  outputBytesMax: 0,
};

export const URL_COMMANDS = {
  "url.register": {
    type: "url.register",
    datacenter: "dc1",
    cluster: "c",
    service: service("pay"),
    checks: [{ check: check("service:pay"), spec }],
    via: "",
    takesOver: false,
  } as Command,
  "url.hand-over": { type: "url.hand-over", cluster: "" } as Command,
};
