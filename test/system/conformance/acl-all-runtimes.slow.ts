// A real Consul's answers with ACLs: the areas and runtimes that acl.node.test.ts leaves out.
import { describe } from "node:test";
import { RUNTIMES } from "../../support/process.ts";
import { ACL_AREAS, QUICK_ACL_AREAS, testAclArea } from "./acl-areas.ts";

const EXPIRY = "acl-expiry";

// The expiry area idles for a minute, so the others run beside it.
describe("ACL conformance", { concurrency: RUNTIMES.length + 1 }, () => {
  for (const runtime of RUNTIMES) testAclArea(EXPIRY, runtime);
  describe("other areas", { concurrency: 1 }, () => {
    for (const runtime of RUNTIMES)
      for (const name of ACL_AREAS)
        if (name !== EXPIRY && (runtime !== "node" || !QUICK_ACL_AREAS.includes(name))) testAclArea(name, runtime);
  });
});
