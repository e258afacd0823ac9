/**
 * Separates a cluster that `--force-new-cluster` has created from the cluster that it replaces.
 *
 * Both have the same id, and the old one may have members that the new one has never heard of. The
 * new cluster therefore starts at a term that elections do not reach, and drops messages from
 * earlier terms. It must not respond to them: the old members would adopt the term of the response.
 */

/** A forced cluster starts at a multiple of this. At one election per second, it takes 31 years. */
const TERM_STEP = 1_000_000_000

/** Returns the first term of a cluster that replaces one in `term`. */
export function computeForcedTerm(term: number): number {
  return term - (term % TERM_STEP) + TERM_STEP
}

/** Whether a message comes from a cluster that the cluster of this member has replaced. */
export function isFromReplacedCluster(messageTerm: number, ownTerm: number): boolean {
  return messageTerm < ownTerm - (ownTerm % TERM_STEP)
}
