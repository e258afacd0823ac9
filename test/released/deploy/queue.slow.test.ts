/** A deploy from or to the last release loses no item. */

import { resolve } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { type Client, connect } from '../../../client/index.js'
import { Queue } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { PATIENT_MS } from '../../support/client/patient.js'
import { sampleCases } from '../../support/depth.js'
import { startHolder } from '../../support/processes/holder.js'
import { ProcessCluster, waitFor } from '../../support/processes/process-cluster.js'
import { expireLeases } from '../expire-leases.js'
import { buildRelease, describeReleased, LAST_RELEASE } from '../released-build.js'
import type { QueueProgramSpec } from './queue-program.js'

const PROGRAM = 'dist/test/released/deploy/queue-program.js'

describeReleased('a queue', () => {
  let cluster: ProcessCluster
  let client: Client
  const getOptions = () => ({ endpoints: cluster.endpoints, log: silentLog, timeoutMs: PATIENT_MS })
  beforeAll(async () => {
    cluster = await ProcessCluster.start(1)
    client = connect(getOptions())
  })
  afterAll(() => {
    client?.close()
    return cluster?.stop()
  })

  const deploys = [
    [LAST_RELEASE, 'today', 'producer'],
    ['today', LAST_RELEASE, 'consumer'],
    [LAST_RELEASE, 'today', 'consumer'],
    ['today', LAST_RELEASE, 'producer'],
  ] as const
  test.each(sampleCases(deploys, 2))(
    'loses no item in a deploy from %s to %s, %ss first',
    async (from, to, first) => {
      const queue = `${from}-${first}`
      const dists: Record<string, string> = {
        [LAST_RELEASE]: (await buildRelease()).dist,
        today: resolve('dist'),
      }
      const read = async (kind: 'sent' | 'acked') =>
        (await client.kv.getAll(`${queue}-${kind}/`)).kvs
      let count = 0
      const start = async (role: QueueProgramSpec['role'], version: typeof from) => {
        const name = `${role}${count++}`
        const spec = { dist: dists[version]!, endpoints: cluster.endpoints, role, queue, name }
        const { kill } = await startHolder<QueueProgramSpec>(spec, PROGRAM)
        cleanups.push(kill)
        await waitFor(`the work of ${name}`, async () => {
          const work = await read(role === 'producer' ? 'sent' : 'acked')
          return work.filter((kv) => kv.text() === name).length >= 20
        })
        return kill
      }
      const kills = {
        producer: await start('producer', from),
        consumer: await start('consumer', from),
      }
      for (const role of [first, first === 'producer' ? 'consumer' : 'producer'] as const) {
        const killPrevious = kills[role]
        kills[role] = await start(role, to)
        await killPrevious()
        // A backlog grows while the queue has no dispatcher.
        await kills.consumer()
        await expireLeases(client, queue)
        const goal = (await read('sent')).length + 20
        await waitFor('a backlog', async () => (await read('sent')).length >= goal)
        kills.consumer = await start('consumer', role === 'producer' && first === role ? from : to)
      }
      await kills.producer()
      await waitFor('an empty queue', async () => (await new Queue(client, queue).length()) === 0)
      const acks = new Map((await read('acked')).map((kv) => [kv.keyString, kv.version]))
      const sent = (await read('sent')).map(({ keyString }) =>
        keyString.replace('-sent/', '-acked/'),
      )
      expect(sent.filter((key) => acks.get(key) !== 1)).toEqual([])
    },
  )
})
