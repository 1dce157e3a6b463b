// Every commit that counts as released, oldest first. Tags do not travel with every copy of the repository, so this
// list is the record: tag-releases.ts makes the tags from it, and the upgrade tests build from it.

/** By version. A commit that gets no tag, such as one without a version of its own, is named by its short hash. */
export const RELEASES = {
  "0.1.0": "6d2ec944b5ccadd5ddb154d998c8663f3deec4e2",
  "0.2.0": "95ee2ee1f6f1d7e5f5135b955f9bc718564439d2",
  // It has format version 3, but calls itself 0.2.0.
  fbef0ca0: "fbef0ca0154034a1a7420be6e190b1b552449a75",
  "0.3.0": "8f859b5b71ba96de718060b420a25d8fb012ac11",
  "0.4.0": "5cc28ea628257a521c287b030e33a7ae9f7685e4",
  // It is 0.4.0, but calls itself 0.5.0-dev.
  cfb0989c: "cfb0989c1c37bf819f823b8651cfbefeaf7b896d",
  // It is 0.5.0. The tag goes to a commit that adds the repository's address to it: see CONTRIBUTING.md.
  "55e9c99d": "55e9c99d581c381a3bf38804257629e9490d1f9b",
  // It is 0.6.0, and is tagged in the same way.
  "7fd8b34f": "7fd8b34fc2b1dc5fb8b5bfddee1fa769bb0ddd6f",
  // It is 0.7.0, and is tagged in the same way.
  "6c248284": "6c2482846cabf327540457371535e6a9fae98a50",
  // It is 0.8.0, and is tagged in the same way.
  "5b955595": "5b9555957bf01b73ddf68d124301a2b3d71bd761",
} as const;

/** The name of a release. */
export type Version = keyof typeof RELEASES;
