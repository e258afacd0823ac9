/** A deployment changes the limit of a semaphore while a released version still uses it. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { connect } from '../../../client/index.js'
import { Semaphore } from '../../../recipes/index.js'
import { ProcessCluster } from '../../support/processes/process-cluster.js'
import { buildRelease, describeReleased } from '../released-build.js'

describeReleased('a semaphore with a new limit', () => {
  let cluster: ProcessCluster

  beforeAll(async () => {
    cluster = await ProcessCluster.start(1)
  })
  afterAll(() => cluster?.stop())

  test('works beside the last release', async () => {
    const build = await buildRelease()
    const { endpoints } = cluster
    const oldClient = (await build.importClient()).connect({ endpoints })
    const newClient = connect({ endpoints })
    try {
      const old = new (await build.importRecipes()).Semaphore(oldClient, 's', { limit: 2 })
      const two = await old.acquire({ permits: 2 })
      const raised = new Semaphore(newClient, 's', { limit: 3 })
      const third = await raised.acquire()
      expect(await raised.tryAcquire()).toBeUndefined()
      const waiting = old.acquire()
      while ((await raised.participants()).length < 3);
      await two.release()
      await waiting
      await third.release()
      expect(await new Semaphore(newClient, 's', { limit: 1 }).tryAcquire()).toBeUndefined()
      expect(await old.tryAcquire()).toBeDefined()
    } finally {
      oldClient.close()
      newClient.close()
    }
  })
})
