// What the encoder and the decoder of value.ts agree on.

/** The limit on nesting, and MessagePack's tags. */
export const FORMAT = {
  /** The API accepts 64 levels; commands, calls and snapshots add a few more. */
  DEPTH_MAX: 80,
  TWO_32: 0x1_0000_0000,

  NIL: 0xc0,
  FALSE: 0xc2,
  TRUE: 0xc3,
  BIN8: 0xc4,
  BIN32: 0xc6,
  FLOAT64: 0xcb,
  UINT8: 0xcc,
  UINT64: 0xcf,
  INT8: 0xd0,
  INT16: 0xd1,
  INT32: 0xd2,
  INT64: 0xd3,
  STR8: 0xd9,
  STR32: 0xdb,
  ARRAY16: 0xdc,
  MAP16: 0xde,
} as const;
