/** Isolation levels for transactions, the same as in etcd's STM. */

/**
 * What a transaction may rely on, from strongest to weakest.
 *
 * | level | reads | commits if | anomalies |
 * | --- | --- | --- | --- |
 * | `serializable-snapshot` | at one revision | no key or range that was read has changed, and no key that is written was put since that revision | none |
 * | `serializable` | at one revision | no key or range that was read has changed | may overwrite new values of keys that it did not read |
 * | `repeatable-reads` | the latest revision at the first read of each key | no key that was read has changed | phantoms in ranges; an attempt that will not commit may see keys at different revisions |
 * | `read-committed` | the latest revision each time | always | lost updates, write skew, unrepeatable reads |
 *
 * At every level, all writes take effect at one revision or not at all, and no transaction reads
 * uncommitted values.
 */
export type Isolation =
  'serializable-snapshot' | 'serializable' | 'repeatable-reads' | 'read-committed'

/** The checks that make up a level. */
export interface IsolationLevel {
  /** Whether all reads are at the revision of the first read. */
  readonly pinsRevision: boolean
  /** Whether a commit requires that the keys that were read are unchanged. */
  readonly guardsReads: boolean
  /** Whether a commit requires that no key was added to the ranges that were read. */
  readonly guardsRanges: boolean
  /** Whether a commit requires that no written key was put since the first read. */
  readonly guardsWrites: boolean
}

export const ISOLATION_LEVELS: Readonly<Record<Isolation, IsolationLevel>> = {
  'serializable-snapshot': {
    pinsRevision: true,
    guardsReads: true,
    guardsRanges: true,
    guardsWrites: true,
  },
  serializable: {
    pinsRevision: true,
    guardsReads: true,
    guardsRanges: true,
    guardsWrites: false,
  },
  'repeatable-reads': {
    pinsRevision: false,
    guardsReads: true,
    guardsRanges: false,
    guardsWrites: false,
  },
  'read-committed': {
    pinsRevision: false,
    guardsReads: false,
    guardsRanges: false,
    guardsWrites: false,
  },
}
