// The versions of Envoy that the tests run.

/** Newest first. Nomad picks its sidecars' image by the first. Other patches of the same minor version count too. */
export const ENVOY_VERSIONS: readonly string[] = ["1.40.2"];
