// An alias check mirrors the health of a service. If its agent has no service with that ID, it mirrors the URL of the
// datacenter that has the ID.
import type { Agent } from "../../agent/agent.ts";
import type { FollowElsewhere } from "../../agent/local/check-runner.ts";
import { follow } from "../../rpc/reads/follow-query.ts";
import { askedBy, newRequest, onAbort, READ_NOW } from "../../rpc/request.ts";
import { backoffMs } from "../../util/backoff.ts";
import { urlLookup } from "./endpoints.ts";
import { isDenied } from "./held-urls.ts";

const WAIT_MS = 60_000;
const RETRY_MS = 1000;

/**
 * Follows the checks of the URL with this ID. While the servers do not answer, the alias keeps its status, as the URL
 * does in the catalog.
 */
export const followUrl =
  (agent: Agent): FollowElsewhere =>
  (id, token, signal, show) =>
    void follow({
      // A datacenter that sleeps has no such URLs.
      isOver: () => signal.aborted || agent.sleeps(agent.datacenter),
      async read(index) {
        const read = { ...READ_NOW, index, waitMs: WAIT_MS, onGone: onAbort(signal) };
        const args = { ids: [id], mustSee: false };
        const answer = await agent.route.query(newRequest(urlLookup, args, askedBy(token()), read));
        show(answer.shared.read.value[0]?.checks ?? null);
        return answer.index;
      },
      async failed(error, failures) {
        if (isDenied(error)) show(null);
        if (!signal.aborted) await agent.timers.sleep(backoffMs(failures - 1, RETRY_MS, WAIT_MS), signal);
      },
    });
