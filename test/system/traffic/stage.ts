// Puts a case on an agent, and judges what a client did with its requests. It uses only web APIs.
import assert from "node:assert/strict";
import type { Client } from "../../../src/client/index.ts";
import type { Case, CaseInstance, CaseRequest } from "./cases.ts";

/** Enough calls to tell shares apart. */
export const SAMPLES = 300;

/** Where one call went. `to` is "none" if it found no instance. */
export interface Arrival {
  to: string;
  path?: string;
  headers?: Headers;
  returned?: Headers;
}

/** Sends a request once. */
export type Caller = (request: CaseRequest) => Promise<Arrival>;

export const nameOf = ({ service, version }: CaseInstance): string => (version ? `${service}-${version}` : service);

/** The request with its defaults. */
export const whole = ({ method = "POST", path = "/shop/list", headers = {} }: CaseRequest) => ({
  method,
  path,
  headers,
});

/**
 * Writes a case's entries and instances. `prefix` goes before each service's name, so that cases can share an agent.
 * @param portOf the port on 127.0.0.1 of the instance at this index
 */
export async function stage(
  client: Client,
  prefix: string,
  given: Case,
  portOf: (at: number) => number,
): Promise<void> {
  const renamed = JSON.stringify(given.entries).replaceAll(
    /"(Name|Service)":"(api|other|spare)"/g,
    `"$1":"${prefix}$2"`,
  );
  const defaults = { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } };
  const isSet = await client.transport.read("config/proxy-defaults/global", {}, {}, null);
  for (const entry of [...(isSet.value ? [] : [defaults]), ...JSON.parse(renamed)])
    await client.transport.write("PUT", "config", {}, {}, entry);
  for (const [at, { service, version = "", status = "passing", weights }] of given.instances.entries()) {
    const ID = `${prefix}${at}`;
    // A native instance is called at the same port with and without a sidecar.
    const Service = {
      ID,
      Service: prefix + service,
      Port: portOf(at),
      Meta: { version },
      Weights: weights,
      Connect: { Native: true },
    };
    const Check = { CheckID: ID, Name: ID, ServiceID: ID, Status: status };
    await client.transport.write(
      "PUT",
      "catalog/register",
      {},
      {},
      { Node: `${prefix}node`, Address: "127.0.0.1", Service, Check },
    );
  }
}

/** Adds `count` calls to the tally of each name. */
export async function tally(call: Caller, request: CaseRequest, count: number, counts = new Map<string, number>()) {
  for (let left = count; left > 0; left -= 10)
    for (const { to } of await Promise.all(Array.from({ length: Math.min(left, 10) }, () => call(request))))
      counts.set(to, (counts.get(to) ?? 0) + 1);
  return counts;
}

/** Six standard deviations of a share that is measured with `count` calls. Chance all but never exceeds it. */
export const margin = (share: number, count: number): number => 6 * Math.sqrt((share * (1 - share)) / count) + 0.01;

/** @throws AssertionError unless the client does what the table says. */
export async function judge(call: Caller, request: CaseRequest, who: string): Promise<void> {
  const { to = {}, arrives = {}, returns = {}, isSticky } = request;
  const shares = typeof to === "string" ? { [to]: 100 } : to;
  const count = isSticky ? 30 : typeof to === "string" ? 4 : SAMPLES;
  const counts = await tally(call, request, count);
  const what = `${who}: ${JSON.stringify(request)} went to ${JSON.stringify([...counts])}`;
  if (isSticky) return assert.ok(counts.size === 1 && !counts.has("none"), what);
  assert.deepEqual([...counts.keys()].sort(), Object.keys(shares).sort(), what);
  for (const [name, percent] of Object.entries(shares))
    assert.ok(Math.abs(counts.get(name)! / count - percent / 100) <= margin(percent / 100, count), what);
  if (!request.arrives) return;
  const { path, headers, returned } = await call(request);
  const shown = (all: Headers | undefined, wanted: object = {}): object =>
    Object.fromEntries(Object.keys(wanted).map((name) => [name, all?.get(name)?.replaceAll(/, */g, ", ") ?? null]));
  const got = { path, headers: shown(headers, arrives.headers), returns: shown(returned, returns) };
  const wanted = { path: arrives.path ?? path, headers: arrives.headers ?? {}, returns };
  assert.deepEqual(got, wanted, `${who}: ${JSON.stringify(got)} is not ${JSON.stringify(wanted)}`);
}
