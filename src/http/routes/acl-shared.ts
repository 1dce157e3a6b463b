// What the routes of /v1/acl share: the reply while ACLs are off, and Consul's headers and errors.
import { NO_SUCH_TOKEN } from "../../endpoint/acl/token-writes-and-bootstrap.ts";
import { aclsDisabled } from "../../endpoint/acl/server-view.ts";
import type { CommandEndpoint, QueryEndpoint } from "../../endpoint/endpoint.ts";
import { ERROR_HEADER, type FullCode, OperationalError } from "../../types/error.ts";
import { stringifyJson } from "../../util/json.ts";
import type { Context } from "../handler-context.ts";
import { HttpError } from "../error-replies.ts";
import type { Encoding } from "../json-encoding.ts";
import { jsonReply, type Reply, textReply } from "../reply.ts";
import { type RouteMethod, PRESENT_PARAMS, READ_PARAMS, type RouteRow } from "../route-table.ts";

/** Builds a row from a line such as `GET policy/:policy`. The path is relative to /v1/acl. */
export function aclRoute(
  line: `${RouteMethod} ${string}`,
  summary: string,
  handle: RouteRow["handle"],
  params: readonly string[] = [],
): RouteRow {
  const [method, path, tail] = line.split(/[ :]/) as [RouteMethod, string, string?];
  return {
    method,
    ...(tail === undefined ? { path: `/v1/acl/${path}` } : { path: `/v1/acl/${path}*`, tail }),
    params,
    summary,
    handle(c) {
      if (!c.agent.config.acl.enabled) throw aclsDisabled();
      return handle(c);
    },
  };
}

const UNANSWERED = ["X-Consul-Index", "1", "X-Consul-Knownleader", "false", "X-Consul-Lastcontact", "0"];

/** Like `aclRoute`, for a blocking query. Consul sends the headers of a read with a 403 too. */
export function aclReadRoute(
  path: string,
  summary: string,
  handle: RouteRow["handle"],
  params: readonly string[] = [],
): RouteRow {
  const read = async (c: Context): Promise<Reply> => {
    try {
      return await handle(c);
    } catch (error) {
      throw error instanceof OperationalError && error.code === "permission-denied"
        ? new HttpError(error, UNANSWERED)
        : error;
    }
  };
  // Tokens and auth methods hold secrets, so their past is not kept.
  const hasPast = !/token|auth-method/.test(path);
  return aclRoute(`GET ${path}`, summary, read, [...params, ...(hasPast ? READ_PARAMS : PRESENT_PARAMS)]);
}

/** Encodes one record, or Consul's reply for a missing one. */
export function aclRecord<R>(
  { pretty }: Context,
  noun: string,
  shape: (row: R) => unknown = (row) => row,
): Encoding<R | null> {
  const [status, missing] =
    noun === "token" ? [403, NO_SUCH_TOKEN] : [404, `Requested ${noun} does not exist: ACL not found`];
  const code: FullCode = noun === "token" ? "permission-denied/no-such-token" : "not-found";
  return {
    form: `acl:${pretty}`,
    encode: (row, headers) =>
      row === null
        ? textReply(status, missing, [...(status === 403 ? UNANSWERED : headers), ERROR_HEADER, code])
        : jsonReply(stringifyJson(shape(row), pretty), headers),
  };
}

/** Returns the ID in the path. @throws OperationalError if the body has a different ID. */
export function agreedId(inPath: string, inBody: string, field: string): string {
  if (inBody !== "" && inBody !== inPath)
    throw new OperationalError("invalid-request", `${field} in URL and payload do not match`);
  return inPath;
}

interface RecordKind<R> {
  noun: string;
  key: "ID" | "name";
  get: QueryEndpoint<{ id: string }, R | null>;
  put(c: Context): Promise<R>;
  remove: CommandEndpoint<{ id: string }, true>;
  shape?(row: R): unknown;
}

/** The routes that create, read, replace and delete one kind of record. */
export function recordRoutes<R>({ noun, key, get, put, remove, shape = (row) => row }: RecordKind<R>): RouteRow[] {
  const base = noun.replace(" ", "-");
  const path = `${base}/:${noun.split(" ").at(-1)}`;
  const args = (c: Context): { id: string } => ({ id: c.requireTail(`Missing ${noun} ${key}`) });
  const write = async (c: Context): Promise<Reply> => c.reply(shape(await put(c)));
  return [
    aclRoute(`PUT ${base}`, `Creates an ACL ${noun}`, write),
    aclReadRoute(path, `Reads an ACL ${noun}`, (c) => c.read(get, args(c), aclRecord(c, noun, shape))),
    aclRoute(`PUT ${path}`, `Replaces an ACL ${noun}`, write),
    aclRoute(`DELETE ${path}`, `Deletes an ACL ${noun}`, async (c) => c.reply(await c.command(remove, args(c)))),
  ];
}
