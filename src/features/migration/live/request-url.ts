// A request's path and query string. Parameters that are not changed keep their exact bytes.
import { nsPerMs, parseDuration } from "../../../util/duration.ts";

/** An immutable request target. */
export class RelayTarget {
  readonly path: string;
  readonly query: string;
  readonly #params: URLSearchParams;

  constructor(text: string) {
    const at = text.indexOf("?");
    this.path = at < 0 ? text : text.slice(0, at);
    this.query = at < 0 ? "" : text.slice(at + 1);
    this.#params = new URLSearchParams(this.query);
  }

  get text(): string {
    return this.query === "" ? this.path : `${this.path}?${this.query}`;
  }

  /** The index of a blocking query. 0 if it is absent or invalid. */
  get index(): number {
    const index = this.get("index") ?? "";
    return /^\d+$/.test(index) ? Number(index) : 0;
  }

  /** The wait in milliseconds. 0 if it is absent, and null if it is invalid. */
  get waitMs(): number | null {
    return this.durationMs("wait");
  }

  /** Like `waitMs`, for any parameter. */
  durationMs(name: string): number | null {
    try {
      return Math.max(0, parseDuration(this.get(name) || "0") / nsPerMs);
    } catch {
      return null;
    }
  }

  get(name: string): string | null {
    return this.#params.get(name);
  }

  has(...names: string[]): boolean {
    return names.some((name) => this.#params.has(name));
  }

  without(...names: string[]): RelayTarget {
    if (!this.has(...names)) return this;
    const kept = this.query.split("&").filter((part) => !new RelayTarget(`?${part}`).has(...names));
    return new RelayTarget(`${this.path}?${kept.join("&")}`);
  }

  with(name: string, value: string): RelayTarget {
    const { path, query } = this.without(name);
    return new RelayTarget(`${path}?${query}${query === "" ? "" : "&"}${name}=${encodeURIComponent(value)}`);
  }

  withWait(ms: number): RelayTarget {
    return this.with("wait", `${Math.max(1, Math.ceil(ms))}ms`);
  }
}
