/**
 * Flips one bit in a stored write-ahead log and checks what the log returns when it is opened.
 *
 * The log must not return wrong entries. It may be rejected as damaged, or return everything if the
 * bit was irrelevant. Without a clean shutdown, it may also lose the last append, because the damage
 * looks like a write that was interrupted by a power failure.
 */

import { Wal, WalDamaged } from '../../../server/storage/wal.js'
import { SeededRandom } from '../random.js'
import { FaultDisk } from './fault-disk.js'
import {
  applyBatch,
  describeWalState,
  EMPTY_WAL,
  lastIndex,
  matchesState,
  randomBatch,
} from './wal-model.js'

/** Result of opening a damaged log. */
export type CorruptionOutcome = 'rejected' | 'complete' | 'without the last append'

/** Runs one seed. @throws if the log returns wrong entries. */
export async function corruptWal(seed: number, cleanShutdown: boolean): Promise<CorruptionOutcome> {
  const random = new SeededRandom(seed)
  const disk = new FaultDisk({ seed })
  const onFatal = (reason: Error) => {
    throw reason
  }
  const directory = '/wal'
  const segmentBytes = random.between(500, 5000)
  const reserveBytes = random.pick([0, 1000])
  const options = { disk: disk.mount(), directory, segmentBytes, reserveBytes, onFatal }
  const wal = await Wal.create({ ...options, clusterId: 1n, memberId: 2n })
  const states = [EMPTY_WAL]
  for (let count = random.between(1, 30); count > 0; count--) {
    const batch = { ...randomBatch(random, states.at(-1)!), mustSync: true }
    states.push(applyBatch(states.at(-1)!, batch))
    await new Promise<void>((done) => wal.append(batch, done))
    if (random.chance(0.1)) await wal.release(random.between(0, lastIndex(states.at(-1)!)))
  }
  if (cleanShutdown) await wal.close()
  disk.kill()
  const reopenOptions = { ...options, disk: disk.mount() }
  const name = random.pick(await reopenOptions.disk.list(directory))
  const offset = disk.flipRandomBit(`${directory}/${name}`)
  try {
    const { contents } = await Wal.open(reopenOptions)
    if (matchesState(contents, states.at(-1)!)) return 'complete'
    if (!cleanShutdown && matchesState(contents, states.at(-2)!)) return 'without the last append'
    throw new Error(
      `seed ${seed}: after damage to byte ${offset} of ${name} the log returned\n  ${describeWalState(contents)}`,
    )
  } catch (error) {
    if (error instanceof WalDamaged) return 'rejected'
    throw error
  }
}
