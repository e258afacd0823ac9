/** `--ran-until`: keeps the guarantees of the recipes across a restore, or warns that it cannot. */

import { countOf, DEFAULT_PREFIX, RestoredGroups } from '../../../recipes/internal.js'
import type { RestoreEditor } from '../../../server/backup/import-state.js'
import type { RestoreOptions } from '../../../server/backup/restore.js'
import { REVISIONS_PER_MS } from '../../../server/backup/restored-revision.js'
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

/** Follows the keys of a backup while it is restored. */
export class RecipeRecovery implements RestoreEditor {
  readonly #groups = new RestoredGroups()
  readonly #untilMs: number | undefined
  readonly #bumpRevision: number
  #hasRecipes = false

  /** @param bumpRevision above 0, replaces the revision that follows from the time. */
  constructor(untilMs: number | undefined, bumpRevision = 0) {
    this.#untilMs = untilMs
    this.#bumpRevision = bumpRevision
  }

  /** The options for the restore. */
  get options(): Pick<RestoreOptions, 'bumpRevision' | 'bumpedRevision' | 'editor'> {
    if (this.#untilMs === undefined || this.#bumpRevision > 0)
      return { editor: this, bumpRevision: this.#bumpRevision }
    return { editor: this, bumpedRevision: this.#untilMs * REVISIONS_PER_MS }
  }

  visit(key: string, value: Uint8Array | undefined, lease: bigint): void {
    this.#groups.visit(key, value)
    // The keys of locks and elections end with their lease.
    this.#hasRecipes ||=
      key.startsWith(`${DEFAULT_PREFIX}/`) ||
      (lease !== 0n && key.endsWith(`/${lease.toString(16)}`))
  }

  listEdits() {
    return this.#untilMs === undefined ? [] : this.#groups.listEdits(this.#untilMs)
  }

  /** Returns what the operator must know about the restored recipes. */
  describe(): string[] {
    return this.#untilMs === undefined ? this.#warn() : this.#describeSkipped(this.#untilMs)
  }

  #warn(): string[] {
    const hasJobs = this.#groups.size > 0
    const risks = [
      this.#bumpRevision === 0 &&
        (this.#hasRecipes || hasJobs) &&
        'hand out its fencing tokens again',
      hasJobs && 'repeat its cron ticks',
    ].filter(Boolean)
    if (risks.length === 0) return []
    return [
      `Warning: the backup has keys of recipes. If the old cluster ran on after the backup, the new one can ${risks.join(' and ')}. To prevent that, delete the new directory and restore with --ran-until <time at which the old cluster stopped>.`,
    ]
  }

  #describeSkipped(untilMs: number): string[] {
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
