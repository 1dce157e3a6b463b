// Steps that the days of the manual share.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Machine } from "../../features/init/machines.ts";
import type { Site } from "./site.ts";

export const says = (machine: Machine, message: RegExp): Promise<void> =>
  machine.until(`${machine.name} says ${message}`, () => message.test(machine.log));

/** Types a line until it prints the phrase, and returns all that it printed. */
export async function untilSays(site: Site, machine: Machine, line: string, phrase: string): Promise<string> {
  let said = "";
  await machine
    .until(`"${line}" says "${phrase}"`, async () => {
      said = await site.type(machine, `{ ${line}; } 2>&1 || true`);
      return said.includes(phrase);
    })
    .catch((error: Error) => assert.fail(`It said: ${said}\n${error.message}`));
  return said;
}

/** Types a line until it succeeds. */
export async function untilWorks(site: Site, machine: Machine, line: string): Promise<void> {
  await untilSays(site, machine, `${line} && echo it-works`, "it-works");
}

/** Waits until an agent gives this reason, and fails. */
export async function stops(machine: Machine, message: RegExp): Promise<void> {
  await says(machine, message);
  assert.notEqual(await machine.exitCode(), 0);
}

/** Starts an agent that must refuse to run. */
export function refuses(site: Site, machine: Machine, message: RegExp): Promise<void> {
  site.start(machine);
  return stops(machine, message);
}

/** Does what the agent's last error advises. */
export function typeAdvice(site: Site, machine: Machine): Promise<string> {
  const [, file] = /create an empty file (\S+) in its data directory/.exec(machine.log) ?? assert.fail(machine.log);
  return site.type(machine, `touch ${machine.dataDir}/${file}`);
}

/** Replaces the operator's own settings, which override the others. */
export const configure = ({ configDir }: Machine, hcl: string): void => writeFileSync(join(configDir, "z.hcl"), hcl);

export function restartWith(site: Site, machine: Machine, hcl: string): Promise<void> {
  configure(machine, hcl);
  return site.restart(machine);
}

export function reloadWith(site: Site, machine: Machine, hcl: string): Promise<void> {
  configure(machine, hcl);
  return untilWorks(site, machine, "proconsul reload");
}

export const damage = (path: string): void => writeFileSync(path, readFileSync(path).fill(0xff, 600, 640));

export function damageLog({ dataDir }: Machine): void {
  const raft = join(dataDir, "raft");
  damage(
    join(
      raft,
      readdirSync(raft).find((name) => name.endsWith(".log"))!,
    ),
  );
}

/** A machine on the site's network that does not belong to its datacenter, and has none of its settings. */
export async function neighbour(site: Site, name: string): Promise<Machine> {
  const machine = await site.add(name);
  site.machines.delete(name);
  writeFileSync(join(machine.configDir, "site.hcl"), 'client_addr = "0.0.0.0"\n');
  return machine;
}

/** A machine outside the datacenter, whose agent is set up by hand, without certificates or ACLs. */
export async function byHand(site: Site, name: string): Promise<Machine> {
  const machine = await site.add(name);
  site.machines.delete(name);
  writeFileSync(join(machine.configDir, "own.hcl"), `node_name = "${name}"\ndata_dir = "${machine.dataDir}"\n`);
  return machine;
}

export const untilLeader = (machine: Machine): Promise<void> =>
  machine.until(`${machine.name} has a leader`, async () => (await machine.api("GET", "status/leader", "")).json);
