/** Rate limiters and semaphores of the released version work beside today's on the same keys. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import * as today from '../../recipes/index.js'
import { ProcessCluster } from '../support/processes/process-cluster.js'
import { buildRelease, describeReleased, type ReleasedBuild } from './released-build.js'

describeReleased('a released client and this one', () => {
  let build: ReleasedBuild
  let cluster: ProcessCluster
  let released: typeof today
  let oldClient: Client
  let newClient: Client

  beforeAll(async () => {
    ;[build, cluster] = await Promise.all([buildRelease('0.1-second'), ProcessCluster.start(1)])
    released = await build.importRecipes()
    oldClient = (await build.importClient()).connect({ endpoints: cluster.endpoints })
    newClient = connect({ endpoints: cluster.endpoints })
  })
  afterAll(async () => {
    oldClient?.close()
    newClient?.close()
    await cluster?.stop()
  })

  test('share a bucket while a deployment changes its rate', async () => {
    const intervalMs = 3_600_000
    const before = new released.RateLimiter(oldClient, 'rate', { limit: 6, intervalMs })
    const after = new today.RateLimiter(newClient, 'rate', { limit: 9, intervalMs })
    const results: boolean[] = []
    for (let i = 0; i < 8; i++) results.push(await (i % 2 === 0 ? before : after).tryAcquire())
    expect(results).toEqual([true, true, true, true, true, true, false, false])
  })

  test('share the permits of a semaphore whose limit this version has stored', async () => {
    const after = new today.Semaphore(newClient, 'permits', { limit: 2 })
    const before = new released.Semaphore(oldClient, 'permits')
    const held = [await after.tryAcquire(), await before.tryAcquire()]
    expect([await after.tryAcquire(), await before.tryAcquire()]).toEqual([undefined, undefined])
    const waits = [before.acquire(), after.acquire()]
    for (const permit of held) await permit!.release()
    expect((await Promise.all(waits)).map((permit) => permit.held)).toEqual([true, true])
  })
})
