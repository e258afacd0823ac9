/** The checks that guard a deploy tell the truth about members and services of the last release. */

import { expect, test } from '@jest/globals'
import { Inspector } from '../../../recipes/index.js'
import { describeReleased, LAST_RELEASE } from '../released-build.js'
import { DEPLOYS, runConclave, startMember, startService } from '../versions.js'

describeReleased('the health', () => {
  test.each(DEPLOYS)(
    'of a member of %s is checked with a write by %s',
    async (member, command) => {
      const { endpoints, members } = await startMember(member)
      const readIndex = async () => (await members[0]!.status(60_000))!.raftIndex
      for (const words of ['endpoint health', 'doctor --skip=disk,clocks,space']) {
        const before = await readIndex()
        await runConclave(command, ...words.split(' '), `--endpoints=${endpoints}`)
        expect(await readIndex()).toBeGreaterThan(before)
      }
    },
    240_000,
  )

  test('of a service counts the name that an instance of the last release still has', async () => {
    const cluster = await startMember('today')
    const [old, app] = [
      await startService(LAST_RELEASE, cluster),
      await startService('today', cluster),
    ]
    const open = (one: typeof app, name: string) =>
      one.register({ name, address: '127.0.0.1', port: 80 })
    await open(old, 'shared')
    await old.ready()
    for (const name of ['shared', 'own']) await (await open(app, name)).close()
    await app.close()
    expect(await old.client.kv.count({ prefix: 'conclave/once/orders/@service/address/' })).toBe(1)
    await old.close()
    const observer = await startService('today', cluster, {}, 'observer')
    expect((await new Inspector(observer.client).services()).items).toMatchObject([
      { name: 'orders', ended: 'closed', unserved: ['shared'] },
    ])
  }, 240_000)
})
