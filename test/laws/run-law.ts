/** Runs a law over rows and seeds, and reports all rows that break it. */

import { listSeeds } from '../support/depth.js'
import { forkRandom } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'
import { Bed, type BedOptions } from './bed.js'
import type { Row } from './row.js'

/** Some rows of a seed, and their bed. */
export interface Trial {
  readonly bed: Bed
  readonly rows: readonly Row[]
  /** For the law's own choices. */
  readonly random: SeededRandom
  /** Records that a row breaks the law. The trial goes on. */
  convict(row: Row, why: unknown): void
}

export interface Law {
  readonly rows: readonly Row[]
  /** The number of seeds in a short and in a full run. Default: 20 and 200. */
  readonly seeds?: readonly [short: number, full: number]
  /** So many consecutive seeds cover all rows. Default: 20. */
  readonly period?: number
  /** Upper bound on the rows that share a bed. Default: no limit. */
  readonly rowsPerBedMax?: number
  readonly bed?: BedOptions | ((random: SeededRandom) => BedOptions)
  /** If it throws, all rows of the trial are convicted. */
  check(trial: Trial): Promise<void>
}

/** Returns a check that takes the rows in turn, and convicts those for which `check` throws. */
export function oneByOne(check: (row: Row, trial: Trial) => Promise<void>): Law['check'] {
  return async (trial) => {
    for (const row of trial.rows) await check(row, trial).catch((why) => trial.convict(row, why))
  }
}

/** @throws an error that has each convicted row, with its seeds and its first failure. */
export async function runLaw(law: Law): Promise<void> {
  const { period = 20, seeds: [short, full] = [20, 200] } = law
  if (law.rows.length === 0) throw new Error('The law has no rows')
  const convicted = new Map<Row, { seeds: Set<number>; first: string }>()
  for (const seed of listSeeds(short, full)) {
    const random = forkRandom(seed, 'law')
    const sample = random.shuffle(law.rows.filter((_, i) => (i + seed) % period === 0))
    for (const rows of divideAmongBeds(sample, law.rowsPerBedMax)) {
      const options = typeof law.bed === 'function' ? law.bed(random) : law.bed
      const size = Math.max(options?.size ?? 1, rows[0]!.size)
      const bed = await Bed.start(seed, { ...options, size })
      const convict = (row: Row, why: unknown) => {
        const { pipeline, namespace, recipes } = bed.options
        const first = `${recipes}, pipeline ${pipeline}, namespace ${namespace}: ${why}`
        if (!convicted.has(row)) convicted.set(row, { seeds: new Set(), first })
        convicted.get(row)!.seeds.add(seed)
      }
      try {
        await law.check({ bed, rows, random, convict })
      } catch (error) {
        for (const row of rows) convict(row, error)
      } finally {
        await bed.stop()
      }
    }
  }
  const lines = [...convicted].map(
    ([{ name }, { seeds, first }]) =>
      `${name}, seed ${[...seeds].slice(0, 5).join(', ')} (${seeds.size} in all)\n  ${first}`,
  )
  if (lines.length > 0)
    throw new Error(
      `Rows that break the law (repeat with TEST_SEED=<seed> TEST_SEEDS=1):\n${lines.join('\n')}`,
    )
}

function divideAmongBeds(rows: readonly Row[], max = rows.length): Row[][] {
  const sharing = rows.filter(({ isAlone }) => !isAlone)
  const beds = rows.filter(({ isAlone }) => isAlone).map((row) => [row])
  while (sharing.length > 0) beds.push(sharing.splice(0, max))
  return beds
}
