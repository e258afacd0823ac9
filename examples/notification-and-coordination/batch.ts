/** The keys and recipes that the coordinator and the workers share. */

import type { Client } from 'conclave'
import { Barrier, Latch } from 'conclave/recipes'

/** The tables to import. Each has its own worker. */
export const TABLES = ['customers', 'orders', 'products']

/** The key that names the day to import. */
export const DAY_KEY = 'example/import/day'

/** Prefix of the keys in which the workers store their results. */
export const RESULTS = 'example/import/results/'

/** Returns the barrier that starts the workers, and the latch that opens when all have finished. */
export function openBatch(client: Client): { barrier: Barrier; finished: Latch } {
  return {
    barrier: new Barrier(client, 'example/import/start'),
    finished: new Latch(client, 'example/import/finished', TABLES.length),
  }
}
