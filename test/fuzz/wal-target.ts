/**
 * Fuzzes a write-ahead log whose files have been damaged, and checks:
 *
 *     it refuses to open with WalDamaged, or contains the state after one of its appends
 *     it has the same content when it is opened again, including any new appends
 *
 * The number of missing appends is not checked: a log that is cut at the end of a record looks
 * complete. Single bits are covered in support/disk/corrupt-wal.ts.
 */

import { MemoryDisk } from '../../server/host/disk/memory.js'
import { Wal, type WalContents, WalDamaged, type WalOptions } from '../../server/storage/wal.js'
import { applyDamage, type Damage, drawDamage } from '../support/bytes/damage.js'
import {
  applyBatch,
  describeWalState,
  EMPTY_WAL,
  lastIndex,
  matchesState,
  randomBatch,
  type WalModelState,
} from '../support/disk/wal-model.js'
import { SeededRandom } from '../support/random.js'
import { defineTarget } from './target.js'

type WalCase = {
  /** Seed of the log's content. */
  readonly seed: number
  readonly isClosed: boolean
  readonly damage: readonly Damage[]
}

const DIRECTORY = '/wal'

/** Fuzzes the write-ahead log. */
export const walTarget = defineTarget<WalCase>({
  name: 'wal',
  about: 'damaged log segments: a prefix or an error, no invented entries',

  draw(random, known) {
    if (known.length > 0 && random.chance(0.1))
      return { ...random.pick(known), seed: random.between(0, 1e9) }
    const seed = random.between(0, 1e9)
    return { seed, isClosed: random.chance(0.5), damage: drawDamage(random, 3) }
  },

  async run({ seed, isClosed, damage }) {
    const random = new SeededRandom(seed)
    const options: WalOptions = {
      disk: new MemoryDisk(),
      directory: DIRECTORY,
      segmentBytes: random.between(300, 6000),
      onFatal: (reason) => {
        throw reason
      },
    }
    const states = await writeWal(random, options, isClosed)
    for (const piece of damage) await applyDamage(options.disk, DIRECTORY, piece)
    const found = await openWal(options)
    if (found === undefined) return
    const state = states.findLast((each) => matchesState(found.contents, each))
    if (state === undefined)
      throw new Error(
        `invented content:\n  ${describeWalState(found.contents)}\nlast written:\n  ${describeWalState(states.at(-1)!)}`,
      )
    await checkAppend(random, options, found.wal, state)
  },
})

/** Writes a log. @returns all of its states, starting with the empty one. */
async function writeWal(
  random: SeededRandom,
  options: WalOptions,
  isClosed: boolean,
): Promise<WalModelState[]> {
  const wal = await Wal.create({ ...options, clusterId: 1n, memberId: 2n })
  const states = [EMPTY_WAL]
  for (let count = random.between(1, 25); count > 0; count--) {
    const batch = { ...randomBatch(random, states.at(-1)!), mustSync: true }
    states.push(applyBatch(states.at(-1)!, batch))
    await new Promise<void>((done) => wal.append(batch, done))
    if (random.chance(0.1)) await wal.release(random.between(0, lastIndex(states.at(-1)!)))
  }
  if (isClosed) await wal.close()
  return states
}

/** Opens the log. Returns undefined if the log refuses to open or is empty. */
async function openWal(
  options: WalOptions,
): Promise<{ wal: Wal; contents: WalContents } | undefined> {
  if (!(await Wal.exists(options.disk, DIRECTORY))) return undefined
  try {
    return await Wal.open(options)
  } catch (error) {
    if (error instanceof WalDamaged) return undefined
    throw error
  }
}

async function checkAppend(
  random: SeededRandom,
  options: WalOptions,
  wal: Wal,
  state: WalModelState,
): Promise<void> {
  const batch = { ...randomBatch(random, state), mustSync: true }
  await new Promise<void>((done) => wal.append(batch, done))
  const expected = applyBatch(state, batch)
  const again = await openWal(options)
  if (again === undefined)
    throw new Error('the log was opened and written to, but refused to open again')
  if (!matchesState(again.contents, expected))
    throw new Error(
      `after another append\n  ${describeWalState(again.contents)}\nshould be\n  ${describeWalState(expected)}`,
    )
}
