/**
 * A process that holds a lock, or something of every recipe, under `app/`. It responds to the message
 * `state` with what its session says; after `close`, it closes the session and ends by itself.
 */

import { type ConnectOptions, connect } from '../../../client/index.js'
import * as recipes from '../../../recipes/index.js'

/** The argument of the program. */
export interface HolderSpec {
  readonly connect: ConnectOptions
  readonly release: recipes.ReleaseOptions
  /** Default: the mutex `app/lock`. */
  readonly holds?: 'everything' | 'cron'
}

/** Longer than any test waits, so that only a lifeline can free a key. */
const ttlSeconds = 600

const { connect: options, release, holds }: HolderSpec = JSON.parse(process.argv[2]!)
const client = connect({ env: {}, ...options })
const app = client.namespace('app/')
const session = await recipes.Session.create(app, { ttlSeconds, ...release })
await new recipes.Mutex(session, 'lock').acquire()
if (holds !== undefined) await runCron()
if (holds === 'everything') await holdEverything()

process.on('message', async (message) => {
  if (message === 'close') {
    await session.close()
    return process.disconnect!()
  }
  process.send!(session.alive ? session.releaseOn : session.signal.reason.reason)
})
process.send!('held')

async function runCron(): Promise<void> {
  const cron = new recipes.Cron(app, 'group', { node: 'holder', ttlSeconds, ...release })
  cron.handle('tick', ({ scheduledMs }) => void app.kv.put(`ticks/${scheduledMs}`, 'holder'))
  await cron.start()
}

async function holdEverything(): Promise<void> {
  const own = { ttlSeconds, ...release }
  const queue = new recipes.Queue<string>(app, 'queue', own)
  await queue.enqueue('item')
  await Promise.all([
    recipes.lock(app, 'function', release),
    new recipes.Mutex(app, 'mutex', release).acquire(),
    new recipes.RWLock(app, 'rwlock', release).write.acquire(),
    new recipes.MultiLock(app, ['multilock'], release).acquire(),
    new recipes.Semaphore(app, 'semaphore', { limit: 1, ...release }).acquire(),
    new recipes.Election(app, 'election', release).campaign('holder'),
    new recipes.WorkerIds(app, 'ids', release).acquire(),
    new recipes.Barrier(app, 'barrier', release).hold(),
    new recipes.DoubleBarrier(app, 'double', 1, release).enter(),
    new recipes.PersistentNode(app, 'node', 1, own).start(),
    queue.receive(),
    new Promise((elected) =>
      new recipes.LeaderSelector(app, 'selector', own).start(() => new Promise(elected)),
    ),
    // These two need no option.
    new recipes.GroupMembership(app, 'members', { memberId: 'holder', ttlSeconds }).join(1),
    new recipes.Registry(app, 'services', { ttlSeconds }).register({
      name: 'orders',
      address: '10.0.0.7',
      port: 80,
    }),
  ])
}
