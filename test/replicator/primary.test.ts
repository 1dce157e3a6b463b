// Table-driven tests of which claims about the primary are accepted.
import assert from "node:assert/strict";
import { test } from "node:test";
import { primaryBatch } from "../../src/replicator/primary.ts";
import type { Primary } from "../../src/types/records.ts";

/** `From` is the datacenter that moved the primary. */
const primary = (Datacenter: string, Epoch: number, Family = "dc1", From = "dc1"): Primary => ({
  Datacenter,
  Epoch,
  From,
  Family,
});

interface Row {
  title: string;
  /** The receiving datacenter, and what it already knows. */
  here: string;
  known: Primary;
  from: string;
  told: Primary | null;
  does: string;
}

const TABLE: readonly Row[] = [
  {
    title: "an empty announcement is ignored",
    here: "dc3",
    known: primary("dc1", 0),
    from: "dc1",
    told: null,
    does: "nothing",
  },
  { title: "a move", here: "dc3", known: primary("dc1", 0), from: "dc1", told: primary("dc2", 1), does: "follow dc2" },
  {
    title: "a datacenter follows a move that a third datacenter reports",
    here: "dc3",
    known: primary("dc1", 0),
    from: "dc2",
    told: primary("dc2", 1),
    does: "follow dc2",
  },
  {
    title: "an announcement with an older epoch is ignored",
    here: "dc3",
    known: primary("dc2", 2),
    from: "dc1",
    told: primary("dc1", 1),
    does: "nothing",
  },
  {
    title: "an announcement of the known primary changes nothing",
    here: "dc3",
    known: primary("dc2", 1),
    from: "dc1",
    told: primary("dc2", 1),
    does: "nothing",
  },
  {
    title: "a greater name wins at an equal epoch",
    here: "dc1",
    known: primary("dc2", 1),
    from: "dc3",
    told: primary("dc3", 1),
    does: "follow dc3",
  },
  {
    title: "a lesser name loses at an equal epoch",
    here: "dc3",
    known: primary("dc3", 1),
    from: "dc2",
    told: primary("dc2", 1),
    does: "nothing",
  },
  {
    title: "a datacenter takes over when the old primary announces it as successor",
    here: "dc2",
    known: primary("dc1", 0),
    from: "dc1",
    told: primary("dc2", 1),
    does: "take over from dc1",
  },
  {
    title: "a third datacenter's announcement cannot make a datacenter take over",
    here: "dc2",
    known: primary("dc1", 0),
    from: "dc3",
    told: primary("dc2", 1),
    does: "nothing",
  },
  {
    title: "a datacenter takes over from a newer, previously unknown primary",
    here: "dc2",
    known: primary("dc1", 1),
    from: "dc3",
    told: primary("dc2", 3, "dc1", "dc3"),
    does: "take over from dc3",
  },
  {
    title: "the old primary follows a datacenter that took over by force",
    here: "dc1",
    known: primary("dc1", 0),
    from: "dc2",
    told: primary("dc2", 1),
    does: "follow dc2",
  },
  {
    title: "an announcement from another federation is ignored",
    here: "dc3",
    known: primary("dc3", 0, "dc3"),
    from: "dc1",
    told: primary("dc2", 1),
    does: "nothing",
  },
  {
    title: "another federation's primary is accepted if the current primary announces it",
    here: "dc4",
    known: primary("dc2", 0, "dc2"),
    from: "dc2",
    told: primary("dc2", 1),
    does: "follow dc2",
  },
];

for (const { title, here, known, from, told, does } of TABLE)
  test(`tracking the primary datacenter: ${title}`, () => {
    const batch = primaryBatch({ datacenter: here, primary: () => known }, from, told);
    const done =
      batch === null
        ? "nothing"
        : batch.type === "follow"
          ? `follow ${batch.primary.Datacenter}`
          : `take over from ${batch.from}`;
    assert.equal(done, does);
  });
