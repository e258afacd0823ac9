/** `--ran-until`: keeps the guarantees of the recipes across a restore. */

import { countOf, DEFAULT_PREFIX, RestoredGroups } from '../../../recipes/internal.js'
import type { BoltReader } from '../../../server/backup/bolt-reader.js'
import { decodeVersion } from '../../../server/backup/etcd-records.js'
import type { RestoreEditor } from '../../../server/backup/import-state.js'
import type { RestoreOptions } from '../../../server/backup/restore.js'
import { REVISIONS_PER_MS } from '../../../server/backup/restored-revision.js'
import { isTombstone } from '../../../server/mvcc/revision.js'
import { badArguments } from '../../core/cli-error.js'
import { parseTime } from '../../core/flags/at-flag.js'

/** The time may come from a machine whose clock is ahead by this many milliseconds. */
const SKEW_MS_MAX = 300_000
const LISTED_RUNS_MAX = 20

/**
 * Parses the value of `--ran-until` into milliseconds since 1970.
 *
 * @param isAlone whether the new cluster has one member. Several must get the same result.
 * @throws {CliError}
 */
export function parseRanUntil(text: string, nowMs: number, isAlone: boolean): number {
  if (/^\d{4}-.+:\d\d(\.\d+)? ?(Z|[+-]\d\d:?\d\d)$/i.test(text.trim()))
    return parseTime(text, nowMs, '--ran-until', SKEW_MS_MAX)
  const timeMs = text === 'now' ? nowMs : parseTime(text, nowMs, '--ran-until')
  if (isAlone) return timeMs
  throw badArguments(
    `--ran-until ${JSON.stringify(text)} would mean another time on each member: use --ran-until ${new Date(timeMs).toISOString()} for all of them`,
  )
}

/**
 * Returns what a restore without `--ran-until` can repeat, as phrases for a message.
 *
 * @param bumpRevision above 0, keeps fencing tokens from repeating.
 * @throws {SnapshotDamaged} if a record cannot be decoded.
 */
export async function listRepeatable(backup: BoltReader, bumpRevision = 0): Promise<string[]> {
  const groups = new RestoredGroups()
  let hasRecipes = false
  for await (const leaf of backup.leaves('key'))
    for (const [position, record] of leaf) {
      const kv = decodeVersion(record)
      if (kv === undefined) continue
      groups.visit(kv.key, isTombstone(position) ? undefined : kv.value)
      // The keys of locks and elections end with their lease.
      hasRecipes ||=
        kv.key.startsWith(`${DEFAULT_PREFIX}/`) ||
        (kv.lease !== 0n && kv.key.endsWith(`/${kv.lease.toString(16)}`))
    }
  const hasJobs = groups.size > 0
  return [
    ...(bumpRevision === 0 && (hasRecipes || hasJobs) ? ['fencing tokens'] : []),
    ...(hasJobs ? ['cron ticks'] : []),
  ]
}

/** Follows the keys of a backup while it is restored with `--ran-until`. */
export class RecipeRecovery implements RestoreEditor {
  readonly #groups = new RestoredGroups()
  readonly #untilMs: number
  readonly #bumpRevision: number

  /** @param bumpRevision above 0, replaces the revision that follows from the time. */
  constructor(untilMs: number, bumpRevision = 0) {
    this.#untilMs = untilMs
    this.#bumpRevision = bumpRevision
  }

  /** The options for the restore. */
  get options(): Pick<RestoreOptions, 'bumpRevision' | 'bumpedRevision' | 'editor'> {
    if (this.#bumpRevision > 0) return { editor: this, bumpRevision: this.#bumpRevision }
    return { editor: this, bumpedRevision: this.#untilMs * REVISIONS_PER_MS }
  }

  visit(key: string, value: Uint8Array | undefined): void {
    this.#groups.visit(key, value)
  }

  listEdits() {
    return this.#groups.listEdits(this.#untilMs)
  }

  /** Returns what the operator must know about the restored recipes. */
  describe(): string[] {
    const untilMs = this.#untilMs
    const { size, openRuns, lastTickMs } = this.#groups
    if (size === 0) return []
    if (lastTickMs > untilMs)
      return [
        `Warning: the backup has a cron tick from ${new Date(lastTickMs).toISOString()}, so the old cluster ran longer than --ran-until says, and ticks can repeat. Delete the new directory, and restore with a later time.`,
      ]
    const dropped = openRuns
      .slice(0, LISTED_RUNS_MAX)
      .map((key) => `  ${JSON.stringify(Buffer.from(key, 'latin1').toString())}`)
    return [
      `In ${countOf(size, 'cron group')}, no tick up to ${new Date(untilMs).toISOString()} will run. To run those that were missed, use "conclave cron backfill" or "conclave cron trigger".`,
      ...(dropped.length > 0
        ? [
            `Dropped ${countOf(openRuns.length, 'run')} that had not ended at the backup:`,
            ...dropped,
          ]
        : []),
    ]
  }
}
