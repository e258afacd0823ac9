/** The limits of the client, its calls, watches and caches, and of `stm`. */

import type { ConnectOptions, KeyValue } from '../../../client/index.js'
import { stm } from '../../../recipes/index.js'
import type { Scene } from '../scene.js'
import {
  count,
  countSuccesses,
  DEMAND,
  holds,
  lasts,
  ms,
  type Probes,
  RETRY_PAUSE_MS,
  repeat,
  seconds,
  startWorker,
} from './probe.js'

const fill = (s: Scene, length = DEMAND, value = '') =>
  repeat(length, (i) => s.other.keyspace.kv.put(`${s.name}/${i}`, value))
const all = ({ name }: Scene) => ({ prefix: `${name}/` })

async function startCutOff(s: Scene, options: ConnectOptions) {
  const worker = startWorker(s, options)
  await worker.client.ready()
  s.bed.sim.cut(worker)
  return worker.client
}

/** Returns the times between the attempts of a read whose responses get lost. */
async function listRetryPauses(s: Scene, retry: ConnectOptions['retry'], length: number) {
  const worker = startWorker(s, { pipeline: 'off', timeoutMs: 2 ** 40, retry })
  const times: number[] = []
  for (let i = 0; i < length; i++)
    void worker.injectFault('Range', 'answerLost').then(() => times.push(s.bed.sim.now))
  const call = worker.client.kv.get(s.name).catch(() => {})
  const isOver = await Promise.race([call.then(() => true), lasts(s, call).then(() => false)])
  return [...times.slice(1), ...(isOver ? [] : [Number.POSITIVE_INFINITY])].map(
    (atMs, i) => atMs - times[i]!,
  )
}

/** Returns how many events reach a watch that nothing reads. */
async function countBuffered(s: Scene, options: object) {
  const watcher = s.keyspace.watch(all(s), options)
  const worker = s.other.keyspace
  await s.bed.sleep(100)
  const first = watcher[Symbol.asyncIterator]()
  void first.next().catch(() => {})
  await s.bed.sleep(100)
  for (let i = 0; i <= DEMAND; i++) await worker.kv.put(`${s.name}/k`, 'x'.repeat(1_000))
  await s.bed.sleep(100)
  s.bed.sim.cut(s.worker)
  return countSuccesses(() => Promise.race([first.next(), s.bed.sleep(100)]))
}

/** Returns how often a change runs that another process always overtakes. */
async function countAttempts(
  s: Scene,
  run: (overtake: () => Promise<unknown>) => Promise<unknown>,
) {
  let attempts = 0
  await s.other.keyspace.kv.put(s.name, '0')
  await run(async () => attempts++ < 100 && s.other.keyspace.kv.put(s.name, `${attempts}`)).catch(
    () => {},
  )
  return attempts
}

export const CLIENT_PROBES: Probes = {
  'ConnectOptions.timeoutMs': ms(
    async (s, timeoutMs) => lasts(s, (await startCutOff(s, { timeoutMs })).kv.get(s.name)),
    { slack: RETRY_PAUSE_MS },
  ),
  'ConnectOptions.sessionTtlSeconds': seconds(
    async (s, sessionTtlSeconds) => {
      const worker = startWorker(s, { pipeline: 'auto', sessionTtlSeconds })
      await worker.client.kv.put(s.name, '')
      const isLeased = () =>
        s.bed
          .snapshot()
          .keys()
          .some((name) => name.startsWith('lease '))
      s.bed.sim.kill(worker)
      return holds(s, isLeased)
    },
    { min: 10 },
  ),
  'ConnectOptions.syncIntervalMs': ms(async (s, syncIntervalMs) => {
    const { calls } = startWorker(s, { pipeline: 'off', syncIntervalMs })
    return holds(s, () => (calls.get('MemberList') ?? 0) < 2)
  }),
  'RetryOptions.attemptsMax': count(
    async (s, attemptsMax) =>
      (await listRetryPauses(s, { attemptsMax, backoffMaxMs: 50 }, DEMAND)).length + 1,
  ),
  // Each pause is drawn from all of its range, so the probes take the longest of many.
  'RetryOptions.backoffMinMs': ms(
    async (s, backoffMinMs) => Math.max(...(await listRetryPauses(s, { backoffMinMs }, DEMAND))),
    { share: 0.4 },
  ),
  'RetryOptions.backoffMaxMs': ms(
    async (s, backoffMaxMs) => Math.max(...(await listRetryPauses(s, { backoffMaxMs }, 40))),
    { share: 0.4 },
  ),
  'RangeOptions.limit': count(
    async (s, limit) => {
      await fill(s)
      return (await s.keyspace.kv.getAll(all(s), { limit })).kvs.length
    },
    { max: 2 ** 32 },
  ),
  'PagesOptions.pageSize': count(
    async (s, pageSize) => {
      await fill(s)
      for await (const { kvs } of s.keyspace.kv.pages(all(s), { pageSize })) return kvs.length
      return 0
    },
    { max: 2 ** 32 },
  ),
  'TtlOptions.ttlSeconds': seconds(async (s, ttlSeconds, earlier) => {
    await s.keyspace.kv.put(s.name, '', { ttlSeconds: earlier })
    await s.keyspace.kv.put(s.name, '', { ttlSeconds })
    return holds(s, () => s.keyspace.kv.get(s.name))
  }),
  'LeaseClient.grant(ttlSeconds)': seconds(async (s, ttlSeconds) => {
    await s.keyspace.kv.put(s.name, '', { lease: (await s.keyspace.lease.grant(ttlSeconds)).id })
    return holds(s, () => s.keyspace.kv.get(s.name))
  }),
  'UpdateOptions.attemptsMax': count(
    (s, attemptsMax) =>
      countAttempts(s, (overtake) =>
        s.keyspace.kv.update(s.name, () => overtake().then(() => 'new'), {
          attemptsMax,
          timeoutMs: 600_000,
        }),
      ),
    { demand: 80 },
  ),
  'StmOptions.attemptsMax': count(
    (s, attemptsMax) =>
      countAttempts(s, (overtake) =>
        stm(
          s.keyspace,
          async (tx) => {
            await tx.get(s.name)
            await overtake()
            tx.put(s.name, 'new')
          },
          { attemptsMax },
        ),
      ),
    { demand: 80 },
  ),
  'StmOptions.opsMax': count(
    (s, opsMax) =>
      countSuccesses((i) =>
        stm(s.keyspace, async (tx) => repeat(i + 1, (j) => tx.put(`${s.name}/${j}`, '')), {
          opsMax,
          markPrefix: false,
        }),
      ),
    { min: 2, max: 128 },
  ),
  'WatchOptions.bufferEventsMax': count(
    (s, bufferEventsMax) => countBuffered(s, { bufferEventsMax }),
    { max: 2 ** 32 },
  ),
  'WatchOptions.bufferBytesMax': count(
    async (s, bufferBytesMax) => 1_100 * (await countBuffered(s, { bufferBytesMax })),
    { min: 1_000, max: 2 ** 32, demand: 1_000 * DEMAND },
  ),
  'CacheOptions.keysMax': count(
    async (s, keysMax) => {
      await fill(s, Math.min(keysMax, DEMAND))
      const cache = s.keyspace.cache<KeyValue>(all(s), { keysMax })
      await cache.ready()
      return [...cache.entries()].length
    },
    { max: 2 ** 32 },
  ),
  'SnapshotOptions.silenceMs': ms((s, silenceMs) => readSilentSnapshot(s, { silenceMs })),
  'SnapshotOptions.timeoutMs': ms((s, timeoutMs) =>
    readSilentSnapshot(s, { timeoutMs, silenceMs: 2 ** 40 }),
  ),
}

async function readSilentSnapshot(s: Scene, options: object): Promise<number> {
  const { client, link } = startWorker(s, { pipeline: 'off' })
  await client.ready()
  Object.assign(link, { distanceMs: 1, dropsMessages: true })
  s.bed.sim.members.machines[0]!.clock!.pause()
  const read = async () => {
    for await (const _ of client.maintenance.snapshot(options));
  }
  return lasts(s, read())
}
