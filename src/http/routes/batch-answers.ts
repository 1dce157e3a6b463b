// Answers several reads in one reply. Each is a request of its own inside the agent, so its rights, limits, audit lines
// and errors are those of a single read. The reads are not one snapshot: a transaction gives that.
//
// Each answer has a tag, like an ETag. If the client sends it back and the body is unchanged, the body is left out.
import { OperationalError } from "../../types/error.ts";
import type { BatchAnswer } from "../../types/read-batch.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { gatheredUpTo } from "../../util/chunks.ts";
import { crc32c } from "../../util/crc32c.ts";
import type { Reply, ReplyBody } from "../reply.ts";

/** The most reads in one batch. */
export const BATCH_READS_MAX = 32;
/** The largest body of one read, and of all that a reply carries. */
const BATCH_BYTES_MAX = 1024 * 1024;

const READS = /^\/v1\/(?:kv|catalog|health|discovery-chain)\//;
/** These would hold up the other reads, change the token, or give a body that is not text. */
const REFUSED = ["index", "token", "raw"];

/** Each group of the batch's own parameters applies to the reads that have none of that group. */
const INHERITED = [["dc"], ["stale", "consistent"]];

const LEFT_OUT: BatchAnswer = { Status: 413, Headers: {}, Tag: "", Body: "The answer does not fit: read it alone" };

/**
 * @param query has each `read` as a path below `/v1/` with its query, and the client's `tag` for each in the same order
 * @param read answers a GET of a whole path and query
 * @param isOneByOne keeps only one answer at a time in memory
 * @throws OperationalError `invalid-request` if there are no reads, or too many
 */
export async function batchAnswers(
  query: (name: string) => readonly string[],
  read: (target: string) => Reply | Promise<Reply>,
  isOneByOne: boolean = false,
): Promise<BatchAnswer[]> {
  const reads = query("read");
  const tags = query("tag");
  if (reads.length === 0 || reads.length > BATCH_READS_MAX)
    throw new OperationalError("invalid-request", `A batch takes 1 to ${BATCH_READS_MAX} reads, each as ?read=kv/a`);
  let roomBytes = BATCH_BYTES_MAX;
  const answer = async (path: string, at: number): Promise<BatchAnswer> => {
    // This resolves dots, so the path that is checked is the path that is read.
    const { pathname, search, searchParams } = new URL(`http://agent/v1/${path}`);
    if (!READS.test(pathname) || REFUSED.some((name) => searchParams.has(name))) {
      const Body = `A batch reads kv/, catalog/, health/ and discovery-chain/, without ${REFUSED.join(", ")}`;
      return { Status: 400, Headers: {}, Tag: "", Body };
    }
    const { status: Status, headers, body } = await read(pathname + withInherited(search, searchParams, query));
    const bytes = await bytesOf(body);
    if (bytes === null) return LEFT_OUT;
    const Headers = consulHeaders(headers);
    // The body decides whether a tag matches, not the index: a change of rights changes only the body, and other writes
    // only the index.
    const content = `-${bytes.length}-${crc32c(bytes).toString(36)}`;
    const Tag = `${Headers["x-consul-index"] ?? 0}${content}`;
    if (tags[at]?.endsWith(content)) return { Status, Headers, Tag };
    if (bytes.length > roomBytes) return LEFT_OUT;
    roomBytes -= bytes.length;
    return { Status, Headers, Tag, Body: text(bytes) };
  };
  if (!isOneByOne) return Promise.all(reads.map(answer));
  const answers: BatchAnswer[] = [];
  for (const [at, path] of reads.entries()) answers.push(await answer(path, at));
  return answers;
}

function withInherited(search: string, own: URLSearchParams, query: (name: string) => readonly string[]): string {
  const more = INHERITED.filter((group) => !group.some((name) => own.has(name)))
    .flat()
    .flatMap((name) => query(name).map((value) => `${name}=${encodeURIComponent(value)}`));
  return more.length === 0 ? search : `${search === "" ? "?" : `${search}&`}${more.join("&")}`;
}

/** Null if the body is too large, or breaks off. */
async function bytesOf(body: ReplyBody): Promise<Uint8Array | null> {
  if (!(body instanceof ReadableStream)) {
    if ((body?.length ?? 0) > BATCH_BYTES_MAX) return null;
    return body instanceof Uint8Array ? body : utf8(body ?? "");
  }
  return gatheredUpTo(body, BATCH_BYTES_MAX).catch(() => null);
}

function consulHeaders(headers: readonly string[]): Record<string, string> {
  const named: Record<string, string> = {};
  for (let at = 0; at < headers.length; at += 2) {
    const name = (headers[at] as string).toLowerCase();
    if (name.startsWith("x-consul-")) named[name] = headers[at + 1] as string;
  }
  return named;
}
