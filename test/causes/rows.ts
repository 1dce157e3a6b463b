// A small catalog for tests: web and db on the nodes a, b and c, and solo on a.
import { CatalogBuilder, type CatalogRow, type CheckRow } from "../../src/causes/catalog.ts";

export const check = (Node: string, ServiceID: string, Status: string, Output = "", CheckID = ServiceID): CheckRow => ({
  Node,
  ServiceID,
  Status,
  Output,
  CheckID,
  Name: CheckID,
  Notes: "upgrade",
});
export const deadNode = check("c", "", "critical", "", "serfHealth");

export function build(...checks: CheckRow[]): CatalogBuilder {
  const builder = new CatalogBuilder();
  const rows: CatalogRow[] = ["a", "b", "c"].flatMap((Node) => [
    { Node, Address: "::1" },
    ...["web", "db", ...(Node === "a" ? ["solo"] : [])].map((ID) => ({
      Node,
      ID,
      Service: ID,
      Port: 80,
      Tags: [`in-${Node}`],
      Meta: { version: `${ID}1` },
    })),
  ]);
  for (const row of [...rows, ...checks]) builder.change(undefined, row);
  return builder;
}
