// Bugs in how tokens become rights.
import type { Bug } from "./bug.ts";

/** Bugs of src/agent/acl. */
export const ACL_BUGS: readonly Bug[] = [
  {
    name: "rights-outlive-policy",
    what: "a server keeps a token's cached rights when one of its policies changes",
    acl: true,
    edits: [{ file: "src/agent/acl/store-rights.ts", find: "      topics.push(...read.topics);\n", replace: "" }],
  },
  {
    name: "refusal-taken-for-outage",
    what: "a client agent extends its cache when a server says that the token is gone",
    acl: true,
    edits: [
      {
        file: "src/agent/acl/remote-rights-and-down-policy.ts",
        find: "if (isSilence(error)) {",
        replace: "if (true) {",
      },
    ],
  },
];
