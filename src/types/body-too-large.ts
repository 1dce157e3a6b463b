// Apart from error.ts, which every cold start of a Worker compiles.
import { OperationalError } from "./error.ts";

/** The refusal of a request whose body is above its route's limit. */
export const bodyTooLarge = (bytesMax: number): OperationalError =>
  new OperationalError("payload-too-large", `Request body too large, max size: ${bytesMax} bytes`);
