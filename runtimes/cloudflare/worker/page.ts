// Serves the web page from the Worker, without waking an object. Cloudflare compresses the files.
import { pageFile } from "../../../src/http/page-files.ts";
import { toResponse } from "../../../src/http/reply.ts";

/** Answers a GET for `/`, or for a path below `/ui`. */
export const answerPage = async (request: Request, path: string): Promise<Response> =>
  toResponse(await pageFile("/ui/", path, request.headers.get("if-none-match")));
