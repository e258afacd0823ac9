/** Holds on every kind of server. */

import { expect, test } from '@jest/globals'
import { Coordinator, LostError } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { onServers } from './on-servers.js'

onServers((server) => {
  const start = () => {
    const app = new Coordinator({
      service: 'shop',
      client: server.client(),
      instance: `i${++count}`,
    })
    cleanups.push(() => app.close({ timeoutMs: 1_000 }))
    return app
  }
  let count = 0

  test('a hold outlives its coordinator, and another one renews and releases it', async () => {
    const [first, second] = [start(), start()]
    const { id, fencingToken } = await first.hold(['seat', 7], { ttlSeconds: 600 })
    await first.close()
    await expect(second.lock(['seat', 7], { waitMs: 0 })).rejects.toMatchObject({
      code: 'busy',
      heldBy: { owner: first.instance, fencingToken },
    })
    const next = second.hold(['seat', 7], { ttlSeconds: 600, waitMs: 30_000 })
    const found = (await second.findHold(['seat', 7], id))!
    await found.renew()
    await found.release()
    expect((await next).fencingToken).toBeGreaterThan(fencingToken)
    await expect(found.renew()).rejects.toBeInstanceOf(LostError)
    await found.release()
    await (await next).renew()
  })

  test('a hold expires, also with a TTL below the minimum of the server', async () => {
    const app = start()
    const hold = await app.hold(['seat', 8], { ttlSeconds: 1 })
    await app.lock(['seat', 8], () => {}, { waitMs: 30_000 })
    expect(await app.findHold(['seat', 8], hold.id)).toBeUndefined()
    await expect(hold.renew()).rejects.toBeInstanceOf(LostError)
  }, 40_000)
})
