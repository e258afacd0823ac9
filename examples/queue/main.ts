/**
 * Three instances weigh thirty parcels. One instance is killed during its work, and another one gets
 * its parcel. One parcel always fails, and becomes a dead letter without blocking the others.
 */

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Coordinator } from 'conclave/recipes'
import { runExample } from '../instances.js'

const PARCELS = 30
const HEAVY = 12
const INVALID = 5

function openQueue() {
  const app = new Coordinator({ service: 'depot', prefix: 'example', ttlSeconds: 2 })
  return { app, parcels: app.queue<number>('parcels', { attemptsMax: 3, backoffMinMs: 200 }) }
}

await runExample<{ event: string; parcel?: number; attempt?: number }>(import.meta.url, {
  instance(_, report) {
    const { app, parcels } = openQueue()
    app.closeOnSignals()
    const consumer = parcels.consume(async ({ value: parcel, attempt, signal }) => {
      await report({ event: 'started', parcel, attempt })
      if (parcel === INVALID) throw new Error('no weight')
      await sleep(parcel === HEAVY && attempt === 1 ? 60_000 : 50, undefined, { signal })
    })
    consumer.on('acked', ({ value, attempt }) => report({ event: 'acked', parcel: value, attempt }))
    consumer.on('dead', () => report({ event: 'dead' }))
  },

  async main(instances) {
    const { app, parcels } = openQueue()
    try {
      await parcels.enqueueMany(Array.from({ length: PARCELS }, (_, value) => ({ value })))
      instances.start('anna', 'ben', 'cleo')
      const acked: unknown[] = []
      for (let deadCount = 0; acked.length + deadCount < PARCELS;) {
        const { name, event, parcel, attempt } = await instances.next()
        if (event === 'acked') acked.push(parcel)
        if (event === 'dead') deadCount++
        if (parcel !== HEAVY) continue
        console.log(`${name}: heavy parcel ${parcel} ${event}, attempt ${attempt}`)
        if (attempt !== 1) continue
        console.log(`${name} is killed; its lease expires within two seconds`)
        instances.signal(name, 'SIGKILL')
      }
      const duplicates = acked.length - new Set(acked).size
      console.log(`${acked.length} parcels acknowledged, ${duplicates} more than once`)
      for (const { value, attempts, error } of await parcels.dead.list())
        console.log(`Parcel ${value} is dead after ${attempts} attempts: ${error}`)
      assert(duplicates === 0 && acked.length === PARCELS - 1)
      await parcels.dead.purgeAll()
    } finally {
      await app.close()
    }
  },
})
