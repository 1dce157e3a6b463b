// Tracks the file positions of definitions, for error messages.
import type { Positions } from "./syntax/raw-value.ts";

/** The positions in all files that were read. */
export class Places {
  readonly #files: { name: string; positions: Positions }[] = [];

  add(name: string, positions: Positions): void {
    this.#files.push({ name, positions });
  }

  /** Adds the file and position of an object's key to `message`, in the same format as errors for plain keys. */
  told(message: string, object: object, key: string = ""): string {
    for (const { name, positions } of this.#files) {
      const found = positions.get(object);
      const place = found?.get(key) ?? found?.get("");
      if (place === undefined) continue;
      return `failed to parse ${name}: ${message} (line ${place.line}, column ${place.column})`;
    }
    return message;
  }
}
