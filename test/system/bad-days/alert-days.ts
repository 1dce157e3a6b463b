// The days on which only a message can tell that something is wrong.
import assert from "node:assert/strict";
import { eventually, pace } from "../../support/eventually.ts";
import type { Day } from "./day.ts";
import { untilSays } from "./mishaps.ts";
import type { Site } from "./site.ts";

async function put(site: Site, path: string, body: object): Promise<void> {
  const where = { Node: "outside", Address: "10.1.2.3" };
  assert.equal((await site.at("s1").api("PUT", `catalog/${path}`, site.token, { ...where, ...body })).status, 200);
}

const setWeb = (site: Site, Status: string): Promise<void> =>
  put(site, "register", { Service: { Service: "web" }, Check: { Name: "http", ServiceID: "web", Status } });

export const ALERT_DAYS: readonly Day[] = [
  {
    title: "a service is in a crash loop, and the receiver answers 404 and 408",
    machines: ["s1"],
    async happen(site) {
      site.receiver.statuses.push(404, 408);
      // No failure lasts for `after`.
      for (let round = 0; round < 30 && site.receiver.lines.length === 0; round++) {
        await setWeb(site, "critical");
        await pace(2400);
        await setWeb(site, "passing");
        await pace(600);
      }
    },
    message: /^opened web: web has no healthy instance/,
  },
  {
    title: "a failing service loses its last instance, and is retired",
    machines: ["s1"],
    async happen(site) {
      await setWeb(site, "critical");
      await eventually("the alert", () => site.receiver.open.includes("web"));
      await put(site, "deregister", { ServiceID: "web" });
    },
    message: /^opened web:/,
    never: /did not recover/,
    async mend(site) {
      let command: string | undefined;
      const list = () => site.type(site.at("s1"), "proconsul alerts list");
      await eventually(
        "the remedy",
        async () => (command = /run: (proconsul \w+ \w+ web)/.exec(await list())?.[1]) !== undefined,
      );
      await site.type(site.at("s1"), command!);
    },
  },
  {
    title: "the only server's disk is full, and nobody writes",
    covers: ["The disk is full"],
    machines: ["s1"],
    smallDisks: true,
    happen: (site) => site.type(site.at("s1"), `cat /dev/zero > ${site.at("s1").dataDir}/filler || true`),
    message: /^opened storage: The disk of s1 is full/,
    async mend(site) {
      await untilSays(site, site.at("s1"), "head -c 400000 /dev/zero | proconsul kv put big -", "The disk is full");
      await site.type(site.at("s1"), `rm ${site.at("s1").dataDir}/filler`);
      await eventually("its end", () => site.receiver.open.length === 0);
    },
  },
];
