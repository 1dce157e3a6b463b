// Opens the connection of a check. A name's addresses race each other (RFC 8305), as in Go. The runtimes'
// `autoSelectFamily` abandons an attempt after 250 ms, so a distant server or a busy agent would fail a healthy check.
import type { LookupAddress } from "node:dns";
import { connect, isIP, isIPv4, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import type { ConnectionOptions } from "node:tls";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import { connectTrusted } from "../tls/outside-connections.ts";
import { checkLookup } from "./check-lookup.ts";
import { NEEDS_NUMERIC_IPV6_ZONE } from "../workarounds.ts";

/** The head start of each address over the next. */
const STAGGER_MS = 300;
const ADDRESSES_MAX = 32;

/**
 * Resolves when the connection is open, and with `tls` verified.
 * @param tls must carry the server's name, as `checkTlsOptions` does.
 * @param signal ends the attempt, but not the open connection.
 */
export async function dialCheck(
  { host, port }: { host: string; port: number },
  tls: ConnectionOptions | undefined,
  signal: AbortSignal,
): Promise<Socket> {
  const open = (address: string, until: AbortSignal): Promise<Socket> =>
    tls === undefined ? connectPlain(address, port, until) : connectTrusted({ ...tls, host: address, port }, until);
  signal.throwIfAborted();
  if (isIPv4(host)) return await open(host, signal);
  const addresses = await unlessAborted(addressesOf(host), signal);
  return addresses.length === 1 ? open(addresses[0] as string, signal) : firstToOpen(addresses, open, signal);
}

/** Starts the next attempt when one fails or takes long, and lets the earlier ones go on. */
export async function firstToOpen<T extends { destroy(): unknown }>(
  addresses: readonly string[],
  open: (address: string, signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const attempts: AbortController[] = [];
  const errors: unknown[] = [];
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isOver = false;
  const raced = new Promise<T>((resolve, reject) => {
    let failures = 0;
    const next = (): void => {
      clearTimeout(timer);
      const at = attempts.length;
      if (isOver || at === addresses.length) return;
      const attempt = new AbortController();
      attempts.push(attempt);
      timer = setTimeout(next, STAGGER_MS);
      const won = (opened: T): void => {
        if (isOver) opened.destroy();
        isOver = true;
        resolve(opened);
      };
      open(addresses[at] as string, attempt.signal).then(won, (error: NodeJS.ErrnoException) => {
        errors[at] = error;
        // A server that was reached and refused the handshake has the last word.
        if (
          error.syscall !== "connect" &&
          !/^E(CONNREFUSED|ADDRNOTAVAIL|AFNOSUPPORT|\w+UNREACH)$/.test(error.code ?? "")
        )
          reject(error);
        else if (++failures === addresses.length) reject(new AggregateError(errors, (errors[0] as Error).message));
        else next();
      });
    };
    next();
  });
  try {
    return await unlessAborted(raced, signal);
  } finally {
    isOver = true;
    clearTimeout(timer);
    for (const attempt of attempts) attempt.abort();
  }
}

async function connectPlain(host: string, port: number, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ host, port });
  try {
    // There may be several errors, so the listener stays.
    await unlessAborted(new Promise((resolve, reject) => socket.on("error", reject).once("connect", resolve)), signal);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** The addresses to try, with the families taking turns. */
async function addressesOf(host: string): Promise<string[]> {
  // As in Go, this also reaches a server that has only IPv4.
  if (host === "::") return ["::1", "127.0.0.1"];
  if (isIP(host.replace(/%.*/, "")) !== 0) return [withZoneNumber(host.replace(/^::ffff:(?=\d+\.)/i, ""))];
  const found = await new Promise<LookupAddress[]>((resolve, reject) => {
    checkLookup(host, {}, (error, all) => (error ? reject(error) : resolve(all as LookupAddress[])));
  });
  if (found.length === 0) throw new Error(`lookup ${host}: no such host`);
  const ofFamily = (isFirst: boolean): string[] =>
    found.filter(({ family }) => (family === found[0]?.family) === isFirst).map(({ address }) => address);
  const first = ofFamily(true);
  const other = ofFamily(false);
  return found.flatMap((_each, at) => [first[at] ?? [], other[at] ?? []].flat()).slice(0, ADDRESSES_MAX);
}

/** Deno takes the zone of an IPv6 address only as a number. */
function withZoneNumber(host: string): string {
  const [address, zone] = host.split("%");
  const addresses = zone !== undefined && NEEDS_NUMERIC_IPV6_ZONE ? networkInterfaces()[zone] : undefined;
  return addresses === undefined ? host : `${address}%${addresses.find(({ scopeid }) => scopeid)?.scopeid ?? 0}`;
}
