/** Revoking a name on Debian's etcd, which renews a lease without checking its keys. */

import { expect } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { Coordinator } from '../../recipes/index.js'
import { enableUsers, ROOT, USER } from '../support/auth/enable-users.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { etcdServer, ProcessCluster } from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'

const etcd = findEtcd()

testWithTools({ etcd }, 'a shared lock becomes free when its holder loses the name', async () => {
  const options = { server: etcdServer(etcd!), flags: ['--bcrypt-cost=4'] }
  const cluster = await ProcessCluster.start(1, options)
  cleanups.push(() => cluster.stop())
  const [{ endpoints }, prefix] = [cluster, 'conclave/locks/@shared/stock/']
  await enableUsers({ endpoints }, prefix)
  const start = (user: typeof USER, ttlSeconds: number) => {
    const client = connectPatiently({ endpoints, auth: user, log: silentLog })
    const app = new Coordinator({ service: user.username, client, ttlSeconds })
    cleanups.push(() => app.close({ timeoutMs: 1_000 }).then(() => client.close()))
    return app
  }
  const [holder, root] = [start(USER, 3), start(ROOT, 60)]
  const lock = await holder.lock('stock', { shared: true, waitMs: 60_000 })
  await root.client.auth.roles.revoke(USER.username, { prefix })
  await root.lock('stock', { shared: true, waitMs: 60_000 })
  expect(lock.held).toBe(false)
})
