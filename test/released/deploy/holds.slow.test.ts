/** Holds and the input of `once`, beside the last release, which has neither. */

import { expect, test } from '@jest/globals'
import { describeReleased, LAST_RELEASE } from '../released-build.js'
import { startMember, startService } from '../versions.js'

describeReleased('beside the last release', () => {
  async function start() {
    const cluster = await startMember(LAST_RELEASE)
    return Promise.all([startService(LAST_RELEASE, cluster), startService('today', cluster)])
  }

  test('a hold and a lock exclude each other', async () => {
    const [old, app] = await start()
    const lock = await old.lock('seat')
    await expect(app.hold('seat', { ttlSeconds: 600, waitMs: 0 })).rejects.toMatchObject({
      code: 'busy',
    })
    const taking = app.hold('seat', { ttlSeconds: 600, waitMs: 60_000 })
    await lock.release()
    const hold = await taking
    await expect(old.lock('seat', { waitMs: 0 })).rejects.toMatchObject({
      heldBy: { owner: 'today' },
    })
    const next = old.lock('seat', ({ fencingToken }) => fencingToken, { waitMs: 60_000 })
    await hold.release()
    expect(await next).toBeGreaterThan(hold.fencingToken)
  }, 120_000)

  test('each version reads the results of the other', async () => {
    const [old, app] = await start()
    await Promise.all([old.once('a', () => 'old'), app.once('b', () => 'new', { input: 50 })])
    const again = () => 'ran again'
    expect([await app.once('a', again, { input: 900 }), await old.once('b', again)]).toEqual([
      'old',
      'new',
    ])
  }, 120_000)
})
