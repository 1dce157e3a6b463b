// Runs re2js and asn1js on the cases in a request, so that their trimmed forms can be compared with the originals.
import { parseCertificate, readCertificate } from "../../../src/features/ca/pki/certificate.ts";
import { toDer } from "../../../src/features/ca/pki/encoding.ts";
import { RE2JS } from "../../../src/filter/re2.ts";

const results = {
  /** The ranges of the class that a pattern compiles to. */
  ranges: (pattern: string) => [...RE2JS.compile(pattern).re2().prog.inst[1]!.runes],
  match(text: string) {
    const [pattern = "", input = ""] = text.split("\0");
    const compiled = RE2JS.compile(pattern);
    const matcher = compiled.matcher(input);
    const count = matcher.find() ? matcher.groupCount() + 1 : 0;
    return [compiled.test(input), ...Array.from({ length: count }, (_, group) => matcher.group(group))];
  },
  certificate: (pem: string) => [readCertificate(pem), [...toDer(parseCertificate(pem))].join()],
};

/** Returns each case's result or error as text. */
export function run(kind: keyof typeof results, cases: string[]): string[] {
  return cases.map((each) => {
    try {
      return JSON.stringify(results[kind](each), (_, value) => (typeof value === "bigint" ? String(value) : value));
    } catch (error) {
      const { message, cause } = error as Error;
      // A bundler renames classes.
      return `error: ${message} (${cause})`.replaceAll(/\w+ ASN1/g, "");
    }
  });
}

export async function answer(request: Request): Promise<Response> {
  return Response.json(run(...((await request.json()) as Parameters<typeof run>)));
}
