// Bugs in invitations and in the renewal of agents' certificates.
import type { Bug } from "./bug.ts";

const STORE = "src/state/commands/invitation.ts";
const FEATURE = "src/features/init";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  setup: true,
  edits: [{ file, find, replace }],
});

const rare = (scenario: string, ...described: Parameters<typeof bug>): Bug => ({ ...bug(...described), scenario });

const withRestores = (...described: Parameters<typeof bug>): Bug => ({ ...bug(...described), restores: true });

/** Bugs of src/features/init and of its commands in the store. */
export const SETUP_BUGS: readonly Bug[] = [
  bug(
    "uses-counted-before-the-log",
    "only the leader counts an invitation's uses, before its entry is applied, so racing machines all get in",
    STORE,
    "admission(before, command, store);",
    "admission(before && { ...before, Uses: Infinity }, command, store);",
  ),
  bug(
    "repeat-spends-a-use",
    "a machine that repeats its call spends another use",
    STORE,
    "if (decided !== null || before === null) return decided ?? [];",
    "if (isRefusal(decided) || before === null) return decided ?? [];",
  ),
  bug(
    "init-forgets-its-key",
    "a repeated init makes a new key, so its own earlier use shuts it out",
    `${FEATURE}/machine/initialize.ts`,
    "const key = isRepeat ?",
    "const key = false ?",
  ),
  bug("invitation-never-expires", "an expired invitation admits machines", STORE, "nowMs >= ExpirationTime", "false"),
  bug(
    "deleted-invitation-stays",
    "the deletion of an invitation is acknowledged, and changes nothing",
    STORE,
    'tx.write({ table: "invitations", key: fold(id), before, after: null });',
    "",
  ),
  bug(
    "renewed-only-when-expired",
    "an agent waits until its certificate has expired",
    `${FEATURE}/keys/certificate-renewal.ts`,
    "nowMs >= (notBeforeMs + notAfterMs) / 2",
    "nowMs >= notAfterMs",
  ),
  bug(
    "renewal-needs-a-certificate",
    "a client agent whose certificate has expired cannot ask for a new one",
    `${FEATURE}/keys/certificate-renewal.ts`,
    "      const before = held;",
    "      if (!agent.config.server && !isValid(held, platform.wall())) return;\n      const before = held;",
  ),
  rare(
    "started-with-a-wrong-clock.json",
    "certificate-never-presented",
    "a client agent that started with a wrong clock does not use its certificate once the clock is set",
    `${FEATURE}/keys/certificate-renewal.ts`,
    "if (!isPresented && isValid(held, platform.wall())) use(held);",
    "",
  ),
  rare(
    "renewal-with-a-clock-behind.json",
    "future-certificate-taken",
    "a client agent gives up a valid certificate for one that is not valid by its own clock",
    `${FEATURE}/keys/client-certificate.ts`,
    "if (!isValid(signed, platform.wall()))",
    "if (false)",
  ),
  rare(
    "restarted-expired-after-servers-changed.json",
    "new-servers-not-saved",
    "a client agent that starts with an expired certificate knows only the servers of its last renewal",
    `${FEATURE}/keys/client-certificate.ts`,
    "      void save();",
    "",
  ),
  bug(
    "renewal-without-token",
    "a server renews a certificate without looking at the token",
    `${FEATURE}/joining/answer-join-and-renew.ts`,
    "    const { route, resolver } = this.#agent;",
    "    if (token) return;\n    const { route, resolver } = this.#agent;",
  ),
  withRestores(
    "restore-replaces-access",
    "a restore takes the snapshot's tokens, or its lack of them, as it did before",
    "src/agent/serving/server-role.ts",
    "!(config.acl.enabled && server.state.aclResetIndex() > 0)",
    "true",
  ),
  withRestores(
    "import-not-remembered",
    "another datacenter's tokens come in with every restore, also after they were deleted",
    "src/state/acl/access-after-restore.ts",
    "if (state.datacenterFacts?.HasImported || showsImport(mark)) return false;",
    "",
  ),
  withRestores(
    "deletion-overtaken-by-restore",
    "a token that is deleted while a restore is written comes back",
    "src/server/acl/rewrite-restored-access.ts",
    "await this.#host.accessHold.begin();",
    "",
  ),
  withRestores(
    "first-token-returns",
    "the first server creates the token from init again when it leads",
    "src/server/acl/initialize-and-reap-tokens.ts",
    "this.createsManagementOnce && this.#isBootstrapped",
    "false",
  ),
];
