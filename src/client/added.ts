// Lets a released interface gain members. Programs both call our interfaces and implement them, as in a fake.

/**
 * Members that came after an interface's first release. Our objects always have them, so callers need no check. A
 * program's own object may leave them out.
 */
export type Added<Members> = {
  // A mapped type inherits the `?` here, and TypeScript adds no `undefined` to a member that mentions `void`. This
  // works for methods and objects. A new string, number or boolean must be plainly optional.
  [Name in keyof Partial<Members>]: Members[Name] | (Members[Name] & void);
};
