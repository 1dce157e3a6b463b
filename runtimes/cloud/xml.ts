// Reads the XML replies of AWS.
import { parseXml as parse, XmlElement } from "@rgrove/parse-xml";
import { fail } from "./cloud-host.ts";

/** Returns the root element. The parser's own error is dropped, because it quotes the text. */
export function parseXml(text: string, source: string): XmlElement {
  try {
    return parse(text).root as XmlElement;
  } catch {
    return fail(`${source} is not XML`);
  }
}

/** Returns all elements at a path such as `reservationSet/item`. */
export function elementsAt(root: XmlElement, path: string): XmlElement[] {
  let found = [root];
  for (const name of path.split("/"))
    found = found.flatMap(({ children }) =>
      children.filter((child): child is XmlElement => child instanceof XmlElement && child.name === name),
    );
  return found;
}

/** Returns the text of the first element at a path, or "". */
export function textAt(root: XmlElement, path: string): string {
  return elementsAt(root, path)[0]?.text ?? "";
}
