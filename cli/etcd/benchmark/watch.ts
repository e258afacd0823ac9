/** The workloads `watch`, `watch-get` and `watch-latency`. */

import { randomBytes } from 'node:crypto'
import { KV } from '../../../client/wire/methods.js'
import { SAMPLES_MAX } from '../../core/flags/flag-builders.js'
import { createKeys, type KeyFlags } from './keys.js'
import { Measurements } from './measurements.js'
import { type BenchmarkRun, benchmarkError, type Workload } from './run.js'
import { WatchStreams } from './watch-streams.js'

type Counts<Name extends string> = Readonly<Record<Name | 'streams', number>>
type PutFlags = Counts<'putTotal' | 'putRate'>
type WatchFlags = PutFlags & KeyFlags & Counts<'watchPerStream' | 'watchedKeyTotal'>
type LatencyFlags = PutFlags &
  Counts<'watchersPerStream' | 'keySize' | 'valSize'> & { readonly prevkv?: boolean }

/** Measures the creation of watchers, and then the delivery of events. */
export const watch: Workload<WatchFlags> = async (run, flags) => {
  const createKey = createKeys(flags)
  const keys = Array.from({ length: flags.watchedKeyTotal }, (_, i) => createKey(i))
  const keyAt = (index: number) => keys[index % keys.length]!
  const total = checkSamples(flags.streams * flags.watchPerStream)
  const watchers = new Map<string, number>()
  const countWatchers = (index: number) => watchers.get(keyAt(index).toString('hex')) ?? 0
  for (let i = 0; i < total; i++) watchers.set(keyAt(i).toString('hex'), countWatchers(i) + 1)
  let expected = 0
  for (let i = 0; i < flags.putTotal; i++) expected = checkSamples(expected + countWatchers(i))
  const streams = new WatchStreams(run, flags.streams)
  const created = await streams.create(total, (index) => ({ key: keyAt(index) }))
  run.report('watch-make', created, 'Watch creation summary:\n')
  const value = Buffer.from('data')
  const { events } = await sendPuts(run, streams, flags, (index) => ({ key: keyAt(index), value }))
  await streams.waitForEvents(expected)
  run.report('watch-put', events, 'Watch events received summary:\n')
}

/** Measures puts to one key, and the delay of their events. */
export const watchLatency: Workload<LatencyFlags> = async (run, flags) => {
  const put = { key: randomBytes(flags.keySize), value: randomBytes(flags.valSize) }
  const total = checkSamples(flags.streams * flags.watchersPerStream)
  const expected = checkSamples(total * flags.putTotal)
  const streams = new WatchStreams(run, flags.streams)
  await streams.create(total, () => ({ key: put.key, prevKv: flags.prevkv === true }))
  await run.context.client.ready()
  const { puts, events } = await sendPuts(run, streams, flags, () => put, [run.context.client])
  await streams.waitForEvents(expected)
  run.report('watch-latency-put', puts, '\nPut summary:\n')
  run.report('watch-latency-watch', events, '\nWatch events summary:\n')
}

/** Measures serializable reads while watchers receive past events. */
export const watchGet: Workload<Counts<'watchers' | 'events'>> = async (run, flags) => {
  const { client } = run.context
  const key = Buffer.from('watchkey')
  let startRevision = 0
  const put = async (_: unknown, index: number) => {
    const { header } = await client.rpc(KV.put, { key, value: Buffer.from(`${index}`) })
    startRevision ||= header?.revision ?? 0
  }
  await run.send({ total: flags.events }, put, [client])
  const streams = new WatchStreams(run, flags.streams)
  const reads = new Measurements()
  let isDone = false
  const watching = streams
    .create(flags.watchers, () => ({ key, startRevision }))
    .then(() => streams.waitForEvents(flags.watchers * flags.events))
    .finally(() => {
      isDone = true
    })
  const read = async () => {
    const request = { key: Buffer.from('abc'), serializable: true }
    while (!isDone && reads.count < SAMPLES_MAX)
      await reads.measure(() => client.rpc(KV.range, request))
  }
  await Promise.all([watching, read()])
  run.report('watch-get', reads, 'Get during watch summary:\n')
}

/** The latency of an event starts with the response to its put, and is 0 if it arrives earlier. */
async function sendPuts(
  run: BenchmarkRun,
  streams: WatchStreams,
  { putTotal, putRate }: PutFlags,
  requestAt: (index: number) => { key: Buffer; value: Buffer },
  clients = run.clients,
) {
  const [puts, events] = [new Measurements(), new Measurements()]
  const respondedAtMs: Record<number, number> = {}
  streams.onEvent = (revision) => events.record(respondedAtMs[revision])
  await run.send(
    { total: putTotal, rate: putRate },
    async (client, index) => {
      const startMs = performance.now()
      const { header } = await client.rpc(KV.put, requestAt(index))
      respondedAtMs[header?.revision ?? 0] = performance.now()
      puts.record(startMs)
    },
    clients,
  )
  return { puts, events }
}

function checkSamples(count: number): number {
  if (count <= SAMPLES_MAX) return count
  throw benchmarkError(`cannot measure more than ${SAMPLES_MAX} events: use fewer watchers or puts`)
}
