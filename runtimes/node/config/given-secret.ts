// An agent can set itself up from a setup secret (server.env or client.env), which it gets in a variable or a file.
// This reads that secret. If the agent already has data, it checks that the secret is for the same datacenter, and is
// not outdated.
import { existsSync, readFileSync, statSync } from "node:fs";
import { secretHash } from "../../../src/acl/hash.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { fileText } from "../../../src/config/file-text.ts";
import type { SigningHost } from "../../../src/features/init/keys/agent-ca.ts";
import { FILES, parseOwn } from "../../../src/features/init/init-files.ts";
import type { JoinClock } from "../../../src/features/init/machine/join-by-invitation.ts";
import { isOfAuthority } from "../../../src/features/init/joining/invitation-text.ts";
import { rotationForm } from "../../../src/features/init/keys/rotation.ts";
import {
  asInvitation,
  digestOfSecret,
  parseSecret,
  type SetupSecret,
} from "../../../src/features/init/secrets/secret.ts";
import type { SecretRequest } from "../../../src/features/init/secrets/set-up.ts";
import { GET_CURRENT, SECRET_VARIABLE } from "../../../src/features/init/secrets/variables.ts";
import { refused } from "../../../src/types/error.ts";
import { messageOf } from "../../../src/util/error-reason.ts";
import { readableError } from "../file-error.ts";
import { print } from "../telemetry/log-output.ts";

const FILE_BYTES_MAX = 1024 * 1024;
/** Stands for the digest, so that `doctor` reports the agent. */
const UNREADABLE = "unreadable";

/** What an agent keeps of its secret. */
export type SecretMarks = Pick<AgentConfig, "secretDigest" | "secretTokenHash">;

/** @param isCurrent false for a wrong or outdated secret, whose token may be in other hands */
const marksOf = (secret: SetupSecret, isCurrent: boolean): SecretMarks => ({
  secretDigest: digestOfSecret(secret),
  secretTokenHash: isCurrent && secret.server?.managementToken ? secretHash(secret.server.managementToken) : "",
});

/** @param name the variable, whose value is the secret or its path. @throws OperationalError without the secret */
export function readSecret(name: string, value: string): SetupSecret {
  try {
    return parseSecret(name === SECRET_VARIABLE ? value : fileAt(value));
  } catch (error) {
    throw refused(`${name}: ${messageOf(error)}`);
  }
}

function fileAt(path: string): string {
  // Somebody gave the secret itself in place of a path. The error for a missing file would quote it.
  if (/pc[a-z]\d+_[\w-]{32}/.test(path)) throw refused(`It takes a path. The secret belongs in ${SECRET_VARIABLE}`);
  if (path === "") throw refused("It is empty: set it to the path of server.env or client.env");
  try {
    const info = statSync(path);
    if (info.size <= FILE_BYTES_MAX && !info.isCharacterDevice()) return fileText(readFileSync(path));
  } catch (error) {
    throw readableError(path, error);
  }
  throw refused(`${path} is not the file of a secret: use server.env or client.env`);
}

/** For an agent that has data. Prints what is wrong with the secret. */
export function checkSecret(name: string, value: string, own: { dataDir: string; authorities: string }): SecretMarks {
  const warn = (what: string): void =>
    print(`==> ${what}. This agent uses its data, but could not join again without it. ${GET_CURRENT}.\n`);
  let secret: SetupSecret;
  try {
    secret = readSecret(name, value);
  } catch (error) {
    warn(messageOf(error));
    return { secretDigest: UNREADABLE, secretTokenHash: "" };
  }
  const file = `${own.dataDir}/${FILES.rotation}`;
  const generation = existsSync(file)
    ? parseOwn(FILES.rotation, readFileSync(file, "utf8"), rotationForm).generation
    : 0;
  // A secret of a later generation is accepted: this agent was off during that rotation, and catches up.
  const isOwn = isOfAuthority(asInvitation(secret), own.authorities);
  if (secret.generation <= generation && !isOwn)
    warn(`The secret in ${name} is wrong: it is for another datacenter than the one of ${own.dataDir}`);
  else if (secret.generation < generation) warn(`The secret in ${name} is outdated by a lock-out or a rotation`);
  return marksOf(secret, isOwn && secret.generation >= generation);
}

/** For an agent without data. @throws OperationalError */
export async function setUp(
  secret: SetupSecret,
  request: SecretRequest,
  clock: JoinClock & SigningHost,
): Promise<SecretMarks> {
  const { setUpFrom } = await import("../../../src/features/init/secrets/set-up.ts");
  const { nodeInstaller } = await import("../cli/init-installer.ts");
  await setUpFrom(secret, request, nodeInstaller(), clock, (why) => print(`==> Waiting to join: ${why}\n`));
  if (secret.server === null) print(`==> Joined ${secret.datacenter} as client agent ${request.config.nodeName}.\n`);
  return marksOf(secret, true);
}
