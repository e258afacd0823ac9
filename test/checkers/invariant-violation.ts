/** The error that checkers of Raft invariants throw. */

/** A violated invariant. The simulation wraps it in an error that names the seed. */
export class InvariantViolation extends Error {
  override readonly name = 'Violation'

  /**
   * @param invariant the usual name of the invariant, such as `election safety`.
   * @param detail the observed values.
   */
  constructor(
    readonly invariant: string,
    detail: string,
  ) {
    super(`${invariant}: ${detail}`)
  }
}

/** Throws an {@link InvariantViolation} unless the invariant `holds`. */
export function assertInvariant(
  holds: boolean,
  invariant: string,
  detail: () => string,
): asserts holds {
  if (!holds) throw new InvariantViolation(invariant, detail())
}
