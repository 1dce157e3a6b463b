// examples/shop, from the packed package, with two copies of everything and under steady requests. It is deployed,
// killed and cut off from its datacenter. Both kinds of datacenter run side by side, because the test mostly waits.
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { type BuiltPackage, installBuiltPackage, succeed } from "../package/built-package.ts";
import { Copies } from "./shop/copies.ts";
import { commandOf, onMachine, onWorkers } from "./shop/datacenters.ts";
import { Day } from "./shop/day.ts";
import { buildWorker, type StartWorker } from "./shop/workerd.ts";
import { SEED } from "./shop/traffic.ts";

/** The runtimes' own types, as far as the example uses them. */
const RUNTIME_TYPES = `declare const Bun: {
  serve(options: { hostname: string; port: number; fetch(): Response }): { port: number; stop(): Promise<void> };
  sleep(ms: number): Promise<void>;
};
declare const Deno: {
  serve(options: object, handler: () => Response): { addr: { port: number }; shutdown(): Promise<void> };
};`;

describe("the shop example", { concurrency: true }, () => {
  let built: BuiltPackage;
  let gateway: Promise<StartWorker> | undefined;
  before(async () => {
    built = await installBuiltPackage();
    const filter = (path: string): boolean => !path.endsWith("package.json");
    cpSync(join(built.dir, "node_modules/proconsul/examples/shop"), built.dir, { recursive: true, filter });
  });
  after(() => built?.remove());

  test("the shop's programs pass a strict type check", async () => {
    writeFileSync(join(built.dir, "runtimes.d.ts"), RUNTIME_TYPES);
    const flags = "--ignoreConfig --noEmit --strict --skipLibCheck --module esnext --types node --typeRoots".split(" ");
    const files = readdirSync(built.dir).filter((name) => name.endsWith(".ts"));
    await succeed(["tsc", ...flags, join(import.meta.dirname, "../../../node_modules/@types"), ...files], built.dir);
  });

  for (const [where, makeDatacenter, leadersCut] of [
    ["on Workers", onWorkers, "refusing"],
    ["on a machine", onMachine, "silent"],
  ] as const)
    test(`the shop keeps serving, with a datacenter ${where}`, { concurrency: 1 }, async (t) => {
      t.diagnostic(`seed ${SEED}`);
      const [datacenter, startGateway] = await Promise.all([
        makeDatacenter(built),
        (gateway ??= buildWorker(built.dir)),
      ]);
      const copies = new Copies(built.dir, startGateway, datacenter);
      const day = new Day(copies, datacenter);
      t.after(() => day.close());
      let hasFailed = false;
      const step = (title: string, run: () => Promise<unknown>): Promise<void> =>
        t.test(`${where}, ${title}`, async () => {
          try {
            await run();
            day.check();
          } catch (error) {
            if (!hasFailed) printLogs(copies, datacenter.log());
            hasFailed = true;
            throw error;
          }
        });

      await datacenter.start();
      const variables = { CONSUL_HTTP_ADDR: `127.0.0.1:${datacenter.port}`, CONSUL_HTTP_TOKEN: datacenter.token };
      for (const name of readdirSync(join(built.dir, "routes")).sort())
        await succeed(["node", commandOf(built), "config", "write", `routes/${name}`], built.dir, variables);
      await day.open();

      await step("short cuts and restarts of the datacenter do not change the leader", () => day.interruptBriefly());
      await step("a sale whose reply is lost is sent again", () => day.loseReplies());
      await step("a rolling deployment of each part fails no request", () => day.deploy());
      await step("killed copies stop passing, and another copy leads", async () =>
        t.diagnostic(`after the leader was killed, nobody led for ${await day.kill()} ms`),
      );
      await step("a minute without the datacenter fails no read, and services start meanwhile", async () =>
        t.diagnostic(`after the outage, nobody led for ${await day.cutOff(leadersCut)} ms`),
      );
      await step("each sale is counted exactly once", async () => t.diagnostic(JSON.stringify(await day.count())));
    });
});

function printLogs(copies: Copies, datacenter: string): void {
  const end = (log: string): string => log.split("\n").slice(-25).join("\n");
  for (const { part, port, program } of copies.all) console.error(`--- ${part} on port ${port}\n${end(program.log)}`);
  console.error(`--- the datacenter\n${end(datacenter)}`);
}
