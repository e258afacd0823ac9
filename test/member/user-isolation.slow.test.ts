/** `isolateUsers` on the paths that need real sockets: the v2 API and lifelines. */

import { expect, test } from '@jest/globals'
import { listFlagGrants } from '../../cli/cluster/setup/permissions.js'
import { ServiceUser } from '../../cli/cluster/setup/service-user.js'
import { connect } from '../../client/index.js'
import { startCluster } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { grantTo } from '../support/service-grants.js'

async function start() {
  const options = { isolateUsers: true, enableV2: true, bcryptCost: 4 }
  const cluster = await startCluster({ size: 1, storage: 'memory', ...options })
  cleanups.push(() => cluster.stop())
  const { endpoints } = cluster
  const logIn = (username?: string) => {
    const client = connect({ endpoints, ...(username && { auth: { username, password: 'p' } }) })
    cleanups.push(() => client.close())
    return client
  }
  const setup = logIn()
  await setup.auth.users.add('root', 'p')
  await setup.auth.users.grantRole('root', 'root')
  const user = new ServiceUser(setup, 'shop')
  await grantTo(user, listFlagGrants({ prefix: 'conclave', write: ['/shop/'] }))
  await user.setPassword('p')
  await user.assignRole('service')
  await user.setLimits({ bytes: 10_000 })
  await setup.auth.enable()
  return { url: endpoints[0]!, logIn }
}

test('the v2 API refuses a user at its limit with 403', async () => {
  const { url } = await start()
  const response = await fetch(`${url}/v2/keys/shop/a`, {
    method: 'PUT',
    headers: { authorization: `Basic ${btoa('shop:p')}` },
    body: new URLSearchParams({ value: 'x'.repeat(20_000) }),
  })
  expect(response.status).toBe(403)
  expect(await response.text()).toContain('shop --max-bytes')
})

test.each([
  ['shop', 'exit'],
  ['root', 'expiry'],
])('a lease of %s that shop binds is released on %s', async (owner, releaseOn) => {
  const { logIn } = await start()
  const { id } = await logIn(owner).lease.grant(600)
  const options = { allowsProxies: false, isExplicit: false, delayMs: 0, onLost() {} }
  const binding = logIn('shop').lease.bind(id, options)
  await binding.attempted
  expect(binding.releaseOn).toBe(releaseOn)
})
