// One valid command of each kind that writes invitations, in an order in which they apply.
import { ACL_COMMANDS } from "./acl-fixtures.ts";

export const INVITATION = {
  ID: "7b1c2d3e-0000-4000-8000-000000000001",
  SecretHash: "secret",
  Server: false,
  Datacenter: "",
  Node: "",
  Uses: 1,
  CreatedBy: "operator",
  CreateTime: 1000,
  ExpirationTime: 5000,
  UsedBy: [],
};

const { token } = ACL_COMMANDS["acl.token-set"];

/** A token that links to nothing, with IDs that end in `number`. */
export const tokenNumbered = (number: number) => ({
  AccessorID: `7b1c2d3e-0000-4000-8000-a${String(number).padStart(11, "0")}`,
  SecretID: `7b1c2d3e-0000-4000-8000-b${String(number).padStart(11, "0")}`,
  Description: "",
  Local: true,
  CreateTime: 2000,
  Hash: token.Hash,
});

export const INVITATION_COMMANDS = {
  "invitation.create": { type: "invitation.create", invitation: INVITATION },
  "invitation.use": {
    type: "invitation.use",
    secretHash: "secret",
    node: "new",
    keyHash: "key",
    nowMs: 2000,
    tokens: [tokenNumbered(0)],
  },
  "invitation.delete": { type: "invitation.delete", id: INVITATION.ID },
} as const;
