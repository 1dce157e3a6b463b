// Where in which file the parts of definitions stand, for messages.
import type { Positions } from "./syntax/raw-value.ts";

/** The places of all files that were read. */
export class Places {
  readonly #files: { name: string; positions: Positions }[] = [];

  add(name: string, positions: Positions): void {
    this.#files.push({ name, positions });
  }

  /** The message with the file and the place of an object's key there, in the form that faults of plain keys have. */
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
