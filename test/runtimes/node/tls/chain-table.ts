// Certificate chains, valid and not, that `openssl` makes. chain-verdicts.test.ts asks for the verdicts on them.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** A certificate, and the files of it and its key. */
export interface Made {
  name: string;
  pem: string;
  file: string;
  keyFile: string;
}

/** What a peer sends, its own certificate first, and what the verifier trusts. */
export interface Chain {
  sent: Made[];
  trusted: Made[];
}

interface Wishes {
  /** Lines of an extensions file. Without any, the certificate has version 1. */
  with?: string[];
  /** The first and last day, counted from today. */
  days?: [number, number];
  /** An argument of `-newkey`, or the certificate whose key is used again. */
  key?: string | Made;
  signing?: string;
}

const CA = "basicConstraints=critical,CA:TRUE";
const NAMES = "subjectAltName=DNS:localhost,IP:127.0.0.1";
const ANY = "extendedKeyUsage=anyExtendedKeyUsage";
const UNKNOWN = "1.2.3.4=critical,DER:0500";
const PAST: Wishes = { days: [-3, -2] };
const FUTURE: Wishes = { days: [2, 3] };
const CONFIG = `[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\nunique_subject=no
default_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n`;

const dayOf = (days: number): string =>
  new Date(Date.now() + days * 86_400_000).toISOString().replace(/^\d\d|[-:T]|\.\d+/g, "");

/** The chains by name. Each is made in `dir` when it is asked for. */
export function chainTable(dir: string): Record<string, () => Chain> {
  const openssl = (line: string): unknown => execFileSync("openssl", line.split(" "), { cwd: dir, stdio: "pipe" });
  writeFileSync(join(dir, "ca.cnf"), CONFIG);
  let count = 0;

  function make(name: string, issuer: Made | null, wishes: Wishes): Made {
    const { with: lines = [], days = [-1, 2], key = "ec -pkeyopt ec_paramgen_curve:P-256", signing } = wishes;
    const id = `link${(count += 1)}`;
    const keyFile = typeof key === "string" ? `${id}.key` : key.keyFile;
    const keying = typeof key === "string" ? `-newkey ${key} -nodes -keyout` : "-key";
    openssl(`req -config /dev/null -new -subj /CN=${name} -out request ${keying} ${keyFile}`);
    writeFileSync(join(dir, "index"), "");
    writeFileSync(join(dir, "extensions"), lines.join("\n"));
    const parts = [
      `ca -config ca.cnf -batch -notext -in request -out ${id}.pem -startdate ${dayOf(days[0])} -enddate ${dayOf(days[1])}`,
      issuer === null ? `-selfsign -keyfile ${keyFile}` : `-cert ${issuer.file} -keyfile ${issuer.keyFile}`,
      lines.length > 0 && "-extfile extensions",
      signing,
    ];
    openssl(parts.filter(Boolean).join(" "));
    return { name, pem: readFileSync(join(dir, `${id}.pem`), "utf8"), file: `${id}.pem`, keyFile };
  }

  const authority = (name: string, issuer: Made | null, wishes: Wishes = {}): Made =>
    make(name, issuer, { with: [CA], ...wishes });
  const leaf = (issuer: Made | null, wishes: Wishes = {}): Made =>
    make("localhost", issuer, { with: [NAMES], ...wishes });
  const root = authority("root", null);
  const middle = authority("middle", root);
  const plain = leaf(middle);
  // An RSA key takes long to make.
  const rsa: Wishes = { key: leaf(null, { key: "rsa:2048" }) };

  /** A root, an intermediate and a leaf, of which each may differ from the usual. */
  const three =
    (ofRoot: Wishes | null, ofMiddle: Wishes | null, ofLeaf: Wishes = {}) =>
    (): Chain => {
      const top = ofRoot === null ? root : authority("root", null, ofRoot);
      const issuer = ofRoot === null && ofMiddle === null ? middle : authority("middle", top, ofMiddle ?? {});
      return { sent: [leaf(issuer, ofLeaf), issuer], trusted: [top] };
    };
  const rootWith = (...lines: string[]) => three({ with: lines }, null);
  const middleWith = (...lines: string[]) => three(null, { with: lines });
  const leafWith = (...lines: string[]) => three(null, null, { with: [NAMES, ...lines] });
  const trustedMiddle = (wishes: Wishes) => (): Chain => {
    const { sent } = three(null, wishes)();
    return { sent, trusted: sent.slice(1) };
  };
  const ownRoot = (wishes: Wishes) => (): Chain => {
    const only = leaf(null, wishes);
    return { sent: [only], trusted: [only] };
  };

  /** An authority is being replaced: the old one has signed the new one's name and key. */
  const replaced =
    (trust: ("old" | "new")[], { name = "new", ofOld = {}, ofCross = {} } = {}) =>
    (): Chain => {
      const old = authority("old", null, ofOld);
      const roots = { old, new: authority(name, null) };
      const cross = authority(name, old, { key: roots.new, ...ofCross });
      return { sent: [leaf(roots.new), cross], trusted: trust.map((each) => roots[each]) };
    };

  return {
    "a leaf under a root": () => ({ sent: [leaf(root)], trusted: [root] }),
    "an intermediate": () => ({ sent: [plain, middle], trusted: [root] }),
    "the root is sent too": () => ({ sent: [plain, middle, root], trusted: [root] }),
    "a stray certificate is sent too": () => ({ sent: [plain, authority("stray", null), middle], trusted: [root] }),
    "intermediates out of order": () => {
      const lower = authority("lower", middle);
      return { sent: [leaf(lower), middle, lower], trusted: [root] };
    },
    "an expired intermediate is sent before its renewal": () => ({
      sent: [plain, authority("middle", root, { ...PAST, key: middle }), middle],
      trusted: [root],
    }),
    "an intermediate under another root is sent first": () => ({
      sent: [plain, authority("middle", authority("other", null), { key: middle }), middle],
      trusted: [root],
    }),
    "a missing intermediate": () => ({ sent: [plain], trusted: [root] }),
    "another root": () => ({ sent: [plain, middle, root], trusted: [authority("other", null)] }),
    "another root of the same name": () => ({ sent: [plain, middle], trusted: [authority("root", null)] }),
    "a self-signed stranger": () => ({ sent: [leaf(null)], trusted: [root] }),
    "a trusted intermediate": trustedMiddle({}),
    "a trusted intermediate that has expired": trustedMiddle(PAST),
    "a trusted self-signed leaf": ownRoot({}),
    "a trusted self-signed leaf that has expired": ownRoot(PAST),
    "a leaf signed by a trusted leaf": () => {
      const issuer = make("other", root, { with: [NAMES] });
      return { sent: [leaf(issuer)], trusted: [issuer] };
    },

    "cross-signed, and only the old root is trusted": replaced(["old"]),
    "cross-signed, and only the new root is trusted": replaced(["new"]),
    "cross-signed, and both roots are trusted": replaced(["old", "new"]),
    "cross-signed under one name, and only the old root is trusted": replaced(["old"], {
      name: "old",
      ofCross: { with: [CA, "authorityKeyIdentifier=keyid"] },
    }),
    "cross-signed under one name, and only the new root is trusted": replaced(["new"], {
      name: "old",
      ofCross: { with: [CA, "authorityKeyIdentifier=keyid"] },
    }),
    "cross-signed by an expired root, and both are trusted": replaced(["old", "new"], { ofOld: PAST }),
    "cross-signed by an expired root, and only that is trusted": replaced(["old"], { ofOld: PAST }),
    "an expired cross-signature, and the new root is trusted": replaced(["new"], { ofCross: PAST }),
    "an expired cross-signature, and the old root is trusted": replaced(["old"], { ofCross: PAST }),

    "an expired root": three(PAST, null),
    "a root of the future": three(FUTURE, null),
    "an expired root beside its renewal": () => ({
      sent: [plain, middle],
      trusted: [authority("root", null, { ...PAST, key: root }), root],
    }),
    "an expired intermediate": three(null, PAST),
    "an intermediate of the future": three(null, FUTURE),
    "an expired leaf": three(null, null, PAST),
    "a leaf of the future": three(null, null, FUTURE),

    "a root that is not a CA": rootWith("basicConstraints=CA:FALSE"),
    "a root without basic constraints": rootWith("subjectKeyIdentifier=hash"),
    "a root with a key usage in place of basic constraints": rootWith("keyUsage=keyCertSign"),
    "a root of version 1": rootWith(),
    "a root that may not sign": rootWith(CA, "keyUsage=digitalSignature"),
    "a root for mail": rootWith(CA, "extendedKeyUsage=emailProtection"),
    "a root that allows no intermediate": rootWith(`${CA},pathlen:0`),
    "a root that allows one intermediate": rootWith(`${CA},pathlen:1`),
    "a root with an unknown critical extension": rootWith(CA, UNKNOWN),
    "a root whose name constraint is met": rootWith(CA, "nameConstraints=critical,permitted;DNS:localhost"),
    "a root whose name constraint is violated": rootWith(CA, "nameConstraints=critical,permitted;DNS:x.test"),

    "an intermediate that is not a CA": middleWith("basicConstraints=CA:FALSE"),
    "an intermediate without basic constraints": middleWith("keyUsage=keyCertSign"),
    "an intermediate of version 1": middleWith(),
    "an intermediate that may not sign": middleWith(CA, "keyUsage=digitalSignature"),
    "an intermediate for mail": middleWith(CA, "extendedKeyUsage=emailProtection"),
    "an intermediate for servers": middleWith(CA, "extendedKeyUsage=serverAuth"),
    "an intermediate with an unknown critical extension": middleWith(CA, UNKNOWN),
    "an intermediate whose name constraint is met": middleWith(CA, "nameConstraints=permitted;DNS:localhost"),
    "an intermediate that excludes the address": middleWith(CA, "nameConstraints=excluded;IP:127.0.0.0/255.0.0.0"),
    "an intermediate that allows no other": () => {
      const upper = authority("upper", root, { with: [`${CA},pathlen:0`] });
      const lower = authority("lower", upper);
      return { sent: [leaf(lower), lower, upper], trusted: [root] };
    },

    "a leaf for servers": leafWith("extendedKeyUsage=serverAuth"),
    "a leaf for clients": leafWith("extendedKeyUsage=clientAuth"),
    "a leaf for any purpose": leafWith(ANY),
    "a leaf for any purpose under an expired root": three(PAST, null, { with: [NAMES, ANY] }),
    "a leaf that is a CA": leafWith(CA),
    "a leaf whose key may only sign certificates": leafWith("keyUsage=keyCertSign"),
    "a leaf that is a CA, and whose key may only sign certificates": leafWith(CA, "keyUsage=keyCertSign"),
    "a leaf with an unknown critical extension": leafWith(UNKNOWN),
    "a leaf with an unknown extension": leafWith("1.2.3.4=DER:0500"),
    "a leaf with critical policies": leafWith("certificatePolicies=critical,1.2.3.4"),
    "a leaf of version 1": three(null, null, { with: [] }),

    "RSA keys": three(rsa, null, rsa),
    "RSA-PSS signatures": three(null, rsa, { signing: "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest" }),
    "P-384 keys": three({ key: "ec -pkeyopt ec_paramgen_curve:P-384" }, { signing: "-md sha384" }),
    "a P-521 root": three({ key: "ec -pkeyopt ec_paramgen_curve:P-521" }, { signing: "-md sha512" }),
    "a SHA-512 signature by a P-256 key": three(null, null, { signing: "-md sha512" }),
    "an Ed25519 root": three({ key: "ed25519" }, null),
    "a root that signed itself with SHA-1": three({ signing: "-md sha1" }, null),
    "an intermediate signed with SHA-1": three(null, { signing: "-md sha1" }),
    "a leaf signed with SHA-1": three(null, rsa, { signing: "-md sha1" }),
    "a leaf signed with MD5": three(null, rsa, { signing: "-md md5" }),
    "a root with 512 bits of RSA": three({ key: "rsa:512" }, null),
    "a root with 1024 bits of RSA": three({ key: "rsa:1024" }, null),
  };
}
