// Durable Objects that a test can evict or crash, as the platform does in production.
import { CheckerObject as Checker } from "../../../runtimes/cloudflare/checker/checker-object.ts";
import { DatacenterObject as Product } from "../../../runtimes/cloudflare/datacenter/datacenter-object.ts";
import type { ObjectState, SqlStorage } from "../../../runtimes/cloudflare/object-state.ts";
import { PURPOSES } from "../../../runtimes/cloudflare/datacenter/socket-kinds.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import { attach, attachmentOf, type SocketPurpose } from "../../../runtimes/cloudflare/datacenter/sockets.ts";
import { ACL_MARK } from "../../../runtimes/cloudflare/acl-mismatch.ts";

/** The instance count of each datacenter, and the crash countdown. Both outlive an instance, but not the process. */
const instances = new Map<string, number>();
let crashAfter = Number.POSITIVE_INFINITY;
/** The countdown waits here for the next request, because an idle object runs statements too. */
let plannedCrash: number | null = null;
/** The path of the next request that each object carries out, but does not answer. */
const unanswered = new Map<string, string | null>();

/**
 * Aborts on `/test/evict`, or n SQL statements into the request that follows `/test/crash?after=n`, or before the reply
 * to the request that `/test/lose-reply?path=` names.
 */
export class DatacenterObject extends Product {
  readonly #state: ObjectState;
  readonly #made: number;

  constructor(state: ObjectState, environment: Environment) {
    super({ ...facade(state), storage: watched(state) }, environment, [echo, ...PURPOSES]);
    this.#state = state;
    const name = String(state.id);
    this.#made = (instances.get(name) ?? 0) + 1;
    instances.set(name, this.#made);
  }

  override async alarm(...given: Parameters<DatacenterObject["alarm"]>): Promise<void> {
    await super.alarm(...given);
    const name = String(this.#state.id);
    rung.set(name, (rung.get(name) ?? 0) + 1);
  }

  override async fetch(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    switch (pathname.replace(ACL_MARK, "")) {
      case "/test/evict":
        this.#state.abort("evicted by a test");
        return new Response();
      case "/test/crash":
        crashAfter = Number.POSITIVE_INFINITY;
        plannedCrash = Number(searchParams.get("after"));
        return new Response();
      case "/test/lose-reply":
        unanswered.set(String(this.#state.id), searchParams.get("path"));
        return new Response();
      case unanswered.get(String(this.#state.id)):
        unanswered.delete(String(this.#state.id));
        await super.fetch(request);
        await (this.#state.storage as unknown as { sync(): Promise<void> }).sync();
        this.#state.abort("the reply is lost");
        return new Response();
      case "/test/instances":
        return Response.json(this.#made);
      case "/test/sockets":
        return Response.json(this.#state.getWebSockets().length);
      case "/test/alarm":
        return Response.json({ at: await this.#state.storage.getAlarm(), rung: rung.get(String(this.#state.id)) ?? 0 });
      case "/test/ring":
        await this.alarm();
        return new Response();
      case "/test/select":
        return Response.json(
          this.#state.storage.sql
            .exec(`SELECT ${searchParams.get("what")}`)
            .raw()
            .next().value?.[0],
        );
      default:
        crashAfter = plannedCrash ?? crashAfter;
        plannedCrash = null;
        return super.fetch(request);
    }
  }
}

/** Echoes messages with a count, and reports what happens to the other sockets in the same `?room=`. */
const echo: SocketPurpose = {
  name: "echo",
  serves: (path) => path === "/test/echo",
  admit(request) {
    const room = new URL(request.url).searchParams.get("room");
    return room === null ? new Response("no room", { status: 400 }) : { attachment: { room, heard: 0 }, tags: [room] };
  },
  opened: (socket) => socket.send("opened"),
  woken: (sockets) => sockets.forEach((socket) => socket.send("woken")),
  message(socket, data, { sockets }) {
    const { room, heard } = attachmentOf<{ room: string; heard: number }>(socket);
    attach(socket, { room, heard: heard + 1 });
    socket.send(`${String(data)} ${heard + 1} of ${sockets.of(room).length}, ${sockets.pingedAt(socket) !== null}`);
  },
  closed(socket, code, reason, { sockets }) {
    const { room } = attachmentOf<{ room: string }>(socket);
    for (const other of sockets.of(room)) if (other !== socket) other.send(`closed ${code} ${reason}`);
  },
};

/** The number of handled alarms, by object. */
const rung = new Map<string, number>();

function facade(state: ObjectState): ObjectState {
  return {
    storage: state.storage,
    id: state.id,
    abort: (reason) => state.abort(reason),
    acceptWebSocket: (socket, tags) => state.acceptWebSocket(socket, tags),
    getWebSockets: (tag) => state.getWebSockets(tag),
    getTags: (socket) => state.getTags(socket),
    setWebSocketAutoResponse: (pair) => state.setWebSocketAutoResponse(pair),
    getWebSocketAutoResponseTimestamp: (socket) => state.getWebSocketAutoResponseTimestamp(socket),
  };
}

/** Wraps the storage so that it can simulate a power cut in the middle of a write. */
function watched(state: ObjectState): ObjectState["storage"] {
  const { storage } = state;
  const sql: SqlStorage = {
    exec(query, ...bindings) {
      if (--crashAfter < 0) {
        crashAfter = Number.POSITIVE_INFINITY;
        state.abort("the power is cut");
      }
      return storage.sql.exec(query, ...bindings);
    },
    get databaseSize() {
      return storage.sql.databaseSize;
    },
  };
  return {
    sql,
    transactionSync: (run) => storage.transactionSync(run),
    getAlarm: () => storage.getAlarm(),
    setAlarm: (at) => storage.setAlarm(at),
    deleteAlarm: () => storage.deleteAlarm(),
  };
}

/** A checker that tests can abort, or whose alarm they can fire early. The `x-test` header selects the action. */
export class CheckerObject extends Checker {
  readonly #state: ObjectState;

  constructor(state: ObjectState, environment: Environment) {
    super(state, environment);
    this.#state = state;
    instances.set(String(state.id), (instances.get(String(state.id)) ?? 0) + 1);
  }

  override async fetch(request: Request): Promise<Response> {
    switch (request.headers.get("x-test")) {
      case "evict":
        this.#state.abort("evicted by a test");
        return new Response();
      case "ring":
        await this.alarm();
        return new Response();
      case "alarm":
        return Response.json(await this.#state.storage.getAlarm());
      case "instances":
        return Response.json(instances.get(String(this.#state.id)));
      default:
        return super.fetch(request);
    }
  }
}
