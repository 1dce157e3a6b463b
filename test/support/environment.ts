// Removes environment variables that change how programs behave or what they print. Tests that start programs import
// this file for its side effect, so that they behave the same in a terminal, in CI and on any machine.

/** Case-insensitive prefixes. They cover Consul's variables, proxies, and those set for npm scripts and git hooks. */
const REMOVED =
  /^(?:CONSUL_|NOMAD_|AWS_|(?:HTTPS?|ALL|NO)_PROXY$|npm_|GIT_(?:DIR|WORK_TREE|INDEX_FILE|PREFIX)$|NOTIFY_SOCKET$|SYSTEMD_|(?:FORCE_|CLI)?COLOR|DEBUG$|NODE_(?:OPTIONS|ENV|PATH|DEBUG|NO_WARNINGS|PENDING_DEPRECATION|USE_ENV_PROXY|TLS_REJECT_UNAUTHORIZED)|(?:BUN|DENO)_OPTIONS$|BASH_ENV$)/i;
/** npm needs these to reach its registry if its config files do not name one. */
const KEPT = /^npm_config_(?:registry|userconfig|cache|cafile)$/i;

/**
 * The environment for the programs that a benchmark measures. They must start as they would for a user, so nothing is
 * removed, and there is no compile cache of the tests. They only do not look for updates.
 */
export const USER_ENVIRONMENT: NodeJS.ProcessEnv = {
  ...process.env,
  CHECKPOINT_DISABLE: "1",
  DENO_NO_UPDATE_CHECK: "1",
  DO_NOT_TRACK: "1",
  AWS_EC2_METADATA_DISABLED: "true",
};

for (const name of Object.keys(process.env)) if (REMOVED.test(name) && !KEPT.test(name)) delete process.env[name];
// Without credentials, a program would ask the metadata service of the machine's cloud for some.
process.env.AWS_EC2_METADATA_DISABLED = "true";
// Without this, Node's test runner sets FORCE_COLOR for test files when it runs in a terminal.
process.env.NO_COLOR = "1";
