/**
 * Generates the ids of items: 24 hex digits, of which the first 8 count up from a random start and
 * the others are random. The keys of consecutive items are thus neighbours in the server's index,
 * which makes writing and listing them cheaper.
 */

import type { Random } from '../../client/index.js'

const COUNTER_BYTES = 4
const ID_BYTES = 12
/** Number of ids for which random bytes are requested at once. */
const POOL_IDS = 64

const generators = new WeakMap<Random, Iterator<string, never>>()

/** Returns an id that no other item has. */
export function createItemId(random: Random): string {
  if (!generators.has(random)) generators.set(random, generateIds(random))
  return generators.get(random)!.next().value
}

function* generateIds(random: Random): Generator<string, never> {
  let counter = Buffer.from(random.bytes(COUNTER_BYTES)).readUInt32BE()
  for (;;) {
    const pool = Buffer.from(random.bytes(POOL_IDS * ID_BYTES))
    for (let at = 0; at < pool.length; at += ID_BYTES) {
      pool.writeUInt32BE(counter++ >>> 0, at)
      yield pool.toString('hex', at, at + ID_BYTES)
    }
  }
}
