// The descriptors, and the parts of the protobuf library that we use. They are exported by name, so that a bundle drops
// the rest of the library, and the command finds the descriptors in the file that it shares with the library.
export { createFileRegistry, fromBinary, fromJson, toBinary, toJson } from "@bufbuild/protobuf";
export { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
export { DESCRIPTORS } from "./descriptors.ts";
