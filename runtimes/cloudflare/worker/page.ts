// Serves the web UI from the Worker, without waking an object. Cloudflare compresses the files.
import { pageFile } from "../../../src/features/page/built-in-files.ts";
import { toResponse } from "../../../src/http/reply.ts";

/** Answers a GET for `/`, or for a path below `root`. */
export const answerPage = async (request: Request, root: string, path: string): Promise<Response> =>
  toResponse(await pageFile(root, path, request.headers.get("if-none-match")));
