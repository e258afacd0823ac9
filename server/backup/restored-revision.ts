/** Relates the revision of a restored cluster to the time at which the old one stopped. */

/** No cluster writes this many revisions in a millisecond, so none has reached the time in them. */
export const REVISIONS_PER_MS = 1_000
