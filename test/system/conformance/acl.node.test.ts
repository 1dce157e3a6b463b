// A real Consul's answers with ACLs: the quick areas, on Node.
import { QUICK_ACL_AREAS, testAclArea } from "./acl-areas.ts";

for (const name of QUICK_ACL_AREAS) testAclArea(name, "node");
