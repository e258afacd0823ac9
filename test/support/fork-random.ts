/** Named random sources, so that draws in one part of a simulation do not affect other parts. */

import { hashText } from '../simulator/event-log.js'
import { SeededRandom } from './random.js'

/** Creates the random source `name` for a seed. */
export function forkRandom(seed: number, name: string): SeededRandom {
  const low = hashText(`${name}/${seed}`)
  const high = hashText(`${seed}/${name}`, low) & 0x1f_ffff
  return new SeededRandom(high * 0x1_0000_0000 + (low >>> 0))
}

/**
 * Draws milliseconds from an exponential distribution with this mean; 0 for a mean of 0 or less.
 */
export function exponentialMs(random: SeededRandom, meanMs: number): number {
  return meanMs > 0 ? -meanMs * Math.log(1 - random.next()) : 0
}
