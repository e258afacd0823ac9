/** Kills and restarts members under locks with `releaseOn: 'exit'`, and counts the locks lost. */

import { connect } from '../../client/index.js'
import { Mutex } from '../../recipes/index.js'
import { type ProcessCluster, waitFor } from '../../test/support/processes/process-cluster.js'

const HOLDERS = 12

/** Ends the members in turn, every fourth time with SIGTERM. Returns a line for the report. */
export async function endMembers(cluster: ProcessCluster, count: number): Promise<string> {
  const { endpoints, members } = cluster
  const clients = Array.from({ length: HOLDERS }, () => connect({ endpoints }))
  try {
    const mutexes = clients.map(
      (client, i) => new Mutex(client, `held/${i}`, { releaseOn: 'exit' }),
    )
    const locks = await Promise.all(mutexes.map((mutex) => mutex.acquire()))
    for (let i = 0; i < count; i++) {
      await waitFor('all lifelines', () =>
        mutexes.every(({ session }) => !session.alive || session.releaseOn === 'exit'),
      )
      const member = members[i % members.length]!
      await member.end(i % 4 === 3 ? 'SIGTERM' : 'SIGKILL')
      member.start()
      await cluster.leader()
    }
    const { kvs } = await clients[0]!.kv.getAll({ prefix: 'held/' })
    const aborted = locks.filter(({ signal }) => signal.aborted).length
    return `Kills and restarts of members: ${count}. Locks released: ${HOLDERS - kvs.length} of ${HOLDERS}. Holders whose signal aborted: ${aborted}.\n`
  } finally {
    for (const client of clients) client.close()
  }
}
