/**
 * A consumer in its own process, which weighs parcels. A parcel marked `invalid` always fails; a
 * parcel marked `heavy` blocks on its first attempt until the worker is killed.
 */

import { connect } from 'conclave'
import { Queue } from 'conclave/recipes'

/** An item in the queue. */
export interface Parcel {
  readonly number: number
  readonly kind: 'plain' | 'heavy' | 'invalid'
}

/** What a worker reports to its parent. */
export interface Report {
  readonly status: 'started' | 'acked' | 'failed' | 'dead'
  readonly parcel: Parcel
  readonly attempt: number
}

const WEIGHING_MS = 50
const BLOCKED_MS = 60_000

const [name, endpoints] = process.argv.slice(2)
const client = connect({ endpoints: endpoints!.split(',') })
const parcels = new Queue<Parcel>(client, 'example/parcels', {
  owner: name!,
  ttlSeconds: 2,
  attemptsMax: 3,
  backoffMs: () => 200,
})

const consumer = parcels.consume(async ({ value: parcel, attempt }, signal) => {
  report({ status: 'started', parcel, attempt })
  if (parcel.kind === 'invalid') throw new Error('no weight')
  const isBlocked = parcel.kind === 'heavy' && attempt === 1
  await pause(isBlocked ? BLOCKED_MS : WEIGHING_MS, signal)
})
consumer.on('acked', ({ value: parcel, attempt }) => report({ status: 'acked', parcel, attempt }))
consumer.on('failed', ({ item: { value: parcel, attempt }, dead }) => {
  if (!dead) report({ status: 'failed', parcel, attempt })
})
consumer.on('dead', ({ value: parcel, attempts }) => {
  if (parcel !== undefined) report({ status: 'dead', parcel, attempt: attempts })
})

process.once('disconnect', async () => {
  await parcels.close({ drainMs: 0 })
  client.close()
})

function report(message: Report): void {
  if (process.connected) process.send?.(message)
}

/** Resolves after `ms`, or when the signal is aborted. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms)
    signal.addEventListener('abort', () => {
      clearTimeout(timer)
      resolve()
    })
  })
}
