// The one class that we need. A dynamic import of the package itself would keep all its exports in a bundle.
export { RE2JS } from "re2js";
