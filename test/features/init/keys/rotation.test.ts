// What each phase of a rotation means. stolen.slow.ts runs whole lock-outs.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  earlierFor,
  isAfter,
  keysOf,
  PHASE,
  progressOf,
  trustOf,
} from "../../../../src/features/init/keys/rotation.ts";

const rotation = {
  generation: 3,
  id: "b",
  gossipKeys: ["new"],
  authority: "C",
  retiring: ["B"],
  retired: ["A"],
  floor: 2,
};

test("an agent accepts the new keys before it uses them, and a client agent drops the old ones before a server", () => {
  const rows = [true, false].map((isServer) =>
    [PHASE.accept, PHASE.use, PHASE.clientsDrop, PHASE.serversDrop].map((phase) => {
      const { authorities, retired, generation } = trustOf({ ...rotation, phase }, isServer);
      return `${keysOf({ ...rotation, phase }, isServer, ["old"])} +${authorities} -${retired} ${generation}`;
    }),
  );
  assert.deepEqual(rows, [
    ["old,new +C,B -A 2", "new,old +C,B -A 2", "new,old +C,B -A 2", "new +C -B,A 3"],
    ["old,new +C,B -A 2", "new,old +C,B -A 2", "new +C -B,A 3", "new +C -B,A 3"],
  ]);
});

test("all agents order two rotations in the same way", () => {
  const ordered = [
    progressOf(null),
    { generation: 1, id: "a", phase: PHASE.accept },
    { generation: 1, id: "a", phase: PHASE.done },
    { generation: 1, id: "b", phase: PHASE.accept },
    { generation: 2, id: "a", phase: PHASE.accept },
  ];
  for (const [i, a] of ordered.entries()) for (const [j, b] of ordered.entries()) assert.equal(isAfter(a, b), i > j);
});

test("a server that was first listed after an authority's end cannot catch up with that authority", () => {
  const server = {
    earlier: [
      { secret: "B", generation: 3 },
      { secret: "A", generation: 1 },
    ],
  };
  assert.deepEqual(
    [1, 2, 3, 4].map((since) => earlierFor({ since }, server)),
    [["B", "A"], ["B"], ["B"], []],
  );
});
