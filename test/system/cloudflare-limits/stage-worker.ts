// The Worker that runs a scenario on a stage. run-stage.ts starts it, and posts the scenario's name and input.
import type { ObjectSocket, ObjectState } from "../../../runtimes/cloudflare/object-state.ts";
import { playSteps } from "./check-steps.ts";
import { idleWatcher } from "./idle-watcher.ts";
import { operationCosts } from "./operation-costs.ts";
import { productionDay } from "./production-day.ts";
import { playScript } from "./script.ts";
import { type Product, Stage, type StageOptions } from "./stage.ts";
import { playTimeline } from "./timeline.ts";

export { connect } from "./scope.ts";

/** The scenarios, by name. */
export interface Scenarios {
  idleWatcher: typeof idleWatcher;
  operationCosts: typeof operationCosts;
  playScript: typeof playScript;
  playSteps: typeof playSteps;
  playTimeline: typeof playTimeline;
  productionDay: typeof productionDay;
}

const SCENARIOS: Scenarios = { idleWatcher, operationCosts, playScript, playSteps, playTimeline, productionDay };

/** Returns the class of the object that holds a stage. */
export function stageFor(product: Product): new (state: ObjectState) => object {
  return class {
    readonly #state: ObjectState;
    #stage: Stage | null = null;

    constructor(state: ObjectState) {
      this.#state = state;
    }

    async fetch(request: Request): Promise<Response> {
      const order = (await request.json()) as { name: keyof Scenarios; input: never; options: StageOptions };
      const stage = (this.#stage = new Stage(this.#state, product, order.options));
      const scenario: Promise<unknown> = SCENARIOS[order.name](stage, order.input);
      return stage.run(scenario).then(Response.json, (error) => new Response(error.stack, { status: 500 }));
    }

    async webSocketMessage(socket: ObjectSocket, data: string): Promise<void> {
      await this.#stage?.object.send("message", (object) => object.webSocketMessage?.(socket, data));
    }

    async webSocketClose(socket: ObjectSocket, code: number, reason: string): Promise<void> {
      await this.#stage?.object.send(null, (object) => object.webSocketClose?.(socket, code, reason));
    }
  };
}
