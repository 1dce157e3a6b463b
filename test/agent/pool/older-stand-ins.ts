// What agents from before 0.8.0 say about themselves.
import { encodeAnswer, encodeError } from "../../../src/rpc/wire/envelope.ts";
import { wrongServer } from "../../../src/rpc/errors.ts";
import { HAS_LEADER, PING_PATH } from "../../../src/rpc/servers/ping.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { TestMember } from "./pool-network.ts";

/** The message, after the name of whoever is refused. */
export const OLDER =
  "runs a version of Proconsul before 0.8.0, which this version cannot work with: upgrade every agent";

/** The reply of an older witness or gateway to the calls that ask for its version. */
export function olderReply(url: string): Uint8Array {
  if (url.includes("/witness/")) return encodeError(new OperationalError("unsupported", "does not support such calls"));
  if (url.includes(PING_PATH)) return encodeAnswer(Uint8Array.of(HAS_LEADER));
  return encodeError(wrongServer("agent nobody is not here: this is 11111111"));
}

/** Starts a member that reports these format versions, or none as 0.1.0 does. */
export async function startOlder(member: TestMember, levels: string | null): Promise<void> {
  const { levels: _own, ...tags } = member.pool.self.tags;
  member.isUp = true;
  await member.pool.start(levels === null ? tags : { ...tags, levels });
}
