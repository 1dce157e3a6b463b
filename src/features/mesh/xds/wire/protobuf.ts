// The parts of the protobuf library that we use. A bundle drops the rest only if they are imported by name.
export { createFileRegistry, fromBinary, fromJson, toBinary } from "@bufbuild/protobuf";
export { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
