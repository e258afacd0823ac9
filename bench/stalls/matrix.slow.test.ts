/** The rows of `npm run bench -- stalls`, on three members with the certificates and roles of `init`. */

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import { type SecuredCluster, startSecuredCluster } from '../../test/support/cluster-folder.js'
import { sampleCases } from '../../test/support/depth.js'
import { freeze, takeDown, WorkerPair } from './matrix.js'

const TEST_MS = 240_000
const ONCE = ['once', 'once', 'once', 'once']

let secured: SecuredCluster
const pairs: WorkerPair[] = []

beforeAll(async () => {
  const queues = 'blocked,closing,killed,stopped,frozen,frozen-patient,down,down-patient'
  secured = await startSecuredCluster(3, [`credentials wiki --queue=${queues}`])
}, TEST_MS)
afterEach(() => Promise.all(pairs.splice(0).map((pair) => pair.stop())))
afterAll(() => secured.cluster.stop())

function startPair(name: string, outageMsMax = 0): Promise<WorkerPair> {
  const pair = new WorkerPair()
  pairs.push(pair)
  return pair.start({ name, outageMsMax, variables: secured.toVariables('wiki') })
}

test(
  'work stays with a blocked or closing process, and leaves a killed or stopped one',
  async () => {
    const [blocked, closing] = [await startPair('blocked'), await startPair('closing')]
    const [killed, stopped] = [await startPair('killed'), await startPair('stopped')]
    const [afterBlock, afterClose, ...seconds] = await Promise.all([
      blocked.finishAfter(blocked.block(15_000)),
      closing.close(23_000),
      killed.signal('SIGKILL'),
      stopped.signal('SIGSTOP'),
    ])
    expect([afterBlock, afterClose]).toEqual([ONCE, ONCE])
    expect(Math.min(...seconds.flat())).toBeGreaterThan(0)
  },
  TEST_MS,
)

test.each(sampleCases(Object.entries({ frozen: freeze, down: takeDown }), 1))(
  'work stays while all members are %s, and counts with or without outageMsMax',
  async (name, disturb) => {
    const both = [await startPair(name), await startPair(`${name}-patient`, 60_000)]
    const stall = disturb(secured.cluster.members, 15_000)
    expect(await Promise.all(both.map((pair) => pair.finishAfter(stall)))).toEqual([ONCE, ONCE])
  },
  TEST_MS,
)
