// The manual uses one word for each thing, but its readers do not. A word also finds the others of its group.
import { termsOf } from "./terms.ts";

const GROUPS = `
  kubernetes k8s, tls ssl https, certificate cert, configuration config setting option, datacenter dc region,
  memory ram, machine vm host, app application, ui dashboard gui, command cli, library sdk, environment env,
  folder directory, maximum max limit, size big large, cost price bill pay expensive, multiple multi several,
  performance benchmark throughput latency speed fast, delete remove, lose lost loss gone, dead die died crash,
  outage down unreachable unavailable offline, damaged corrupt broken, recover recovery restore, rotate renew,
  undo revert rollback, upgrade update, migrate move switch, compromised stolen hacked leaked breach,
  authentication auth login, sso oidc, permission acl rights, secret password credential, deny block forbid prevent,
  alert notify notification, watch subscribe, expire expiry ttl, lock mutex, cron scheduled periodic, job task,
  atomic transaction, history audit, replicate copy sync mirror, link connect federate, call talk, embed embedded,
  discover discovery find, register registration, health healthy unhealthy, mock fake stub, flag toggle,
  diagnose debug troubleshoot, supported compatible, difference compare versus vs, percent percentage, boot reboot,
  hardware cpu capacity, secure safe protect harden, public publicly internet, version release, add join`
  .split(",")
  .map(termsOf);

/** The other terms that mean about the same. */
export const synonymsOf = (term: string): string[] =>
  GROUPS.filter((group) => group.includes(term)).flatMap((group) => group.filter((each) => each !== term));
