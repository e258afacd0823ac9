/**
 * Two workers, one lock, and a resource that checks fencing tokens.
 *
 * The worker that holds the lock is paused for longer than the TTL of its lease, so the other
 * worker gets the lock and writes. When the first worker resumes, it finishes the write that it
 * began while it held the lock. Its token is lower than one that the resource has already seen, so
 * the resource rejects the write.
 */

import { withCluster } from '../cluster.js'
import { FencedResource } from './resource.js'
import { WorkerGroup } from './worker-group.js'

const TTL_SECONDS = 2

await withCluster(async (endpoints) => {
  const resource = new FencedResource()
  const write = (token: number) => resource.write(token)
  const workers = new WorkerGroup({ endpoints, ttlSeconds: TTL_SECONDS, write })
  try {
    await pauseLockHolder(workers)
  } finally {
    await workers.close()
  }
  const { accepted } = resource
  const outOfOrder = accepted.filter((token, i) => i > 0 && token < accepted[i - 1]!).length
  console.log(`${accepted.length} writes accepted, ${outOfOrder} with an outdated token`)
  process.exitCode = outOfOrder === 0 ? 0 : 1
})

async function pauseLockHolder(workers: WorkerGroup): Promise<void> {
  workers.start('red')
  workers.start('blue')
  const first = await workers.next(({ kind }) => kind === 'accepted')
  console.log(`${first.worker} holds the lock with token ${first.token} and writes`)

  workers.pause(first.worker)
  console.log(`${first.worker} is paused for longer than its TTL of ${TTL_SECONDS} s`)
  const second = await workers.next(
    ({ kind, worker }) => kind === 'accepted' && worker !== first.worker,
  )
  console.log(`${second.worker} holds the lock with token ${second.token} and writes`)

  const rejected = workers.next(
    ({ kind, worker }) => kind === 'rejected' && worker === first.worker,
  )
  const lost = workers.next(({ kind, worker }) => kind === 'lost' && worker === first.worker)
  workers.resume(first.worker)
  console.log(`${first.worker} resumes`)
  const { token } = await rejected
  console.log(`${first.worker} writes with token ${token}: rejected`)
  await lost
  console.log(`${first.worker} notices that its lock is lost and acquires it again`)
  const again = await workers.next(
    ({ kind, worker }) => kind === 'accepted' && worker === first.worker,
  )
  console.log(`${first.worker} holds the lock with token ${again.token} and writes`)
}
