// Registers an instance again when the token of `run` changes. Consul's agent syncs an instance to the catalog only
// with the token that has registered it. Once that token is deleted, the instance would stay healthy there for good.
import type { AgentTarget } from "../../client/registration/at-agent.ts";
import type { ClientError, Transport } from "../../client/transport.ts";
import type { CheckStatus } from "../../client/types.ts";

/** Returns the same registration, which is sent again whenever the token has changed. */
export function withPresentToken(target: AgentTarget, transport: Pick<Transport, "token">): AgentTarget {
  let last: { token: string | undefined; status: CheckStatus; output: string } | undefined;
  return {
    get id() {
      return target.id;
    },
    registerAgain: (...given) => target.registerAgain(...given),
    async report(status, output, signal) {
      const token = await transport.token();
      if (last === undefined || last.token === token) await target.report(status, output, signal);
      else await target.registerAgain(status, output, signal);
      last = { token, status, output };
    },
    async leave(signal) {
      if (last !== undefined && last.token !== (await transport.token()))
        await target.registerAgain(last.status, last.output, signal).catch((error: ClientError) => {
          // A successor has its ID.
          if (error.status !== 409) throw error;
        });
      return target.leave(signal);
    },
  };
}
