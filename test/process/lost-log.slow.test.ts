/** The advice of a member whose log is damaged or lost fits its cluster, and works. */

import { cpSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { type ServerOptions, startServer } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { PATIENT_MS } from '../support/client/patient.js'
import { createFolderPath } from '../support/cluster-folder.js'
import { COMMAND } from '../support/processes/process-cluster.js'
import { describeWithTools, POSIX } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'

async function createOptions(names: readonly string[]): Promise<ServerOptions[]> {
  const urls = (await findFreePorts(names.length)).map((port) => [`http://127.0.0.1:${port}`])
  return names.map((name, i) => ({
    name,
    dataDir: `${createFolderPath()} of ${name}`,
    listenClientUrls: ['http://127.0.0.1:0'],
    advertiseClientUrls: ['http://127.0.0.1:0'],
    listenPeerUrls: urls[i]!,
    initialAdvertisePeerUrls: urls[i]!,
    initialCluster: Object.fromEntries(names.map((each, j) => [each, urls[j]!])),
  }))
}

async function start(options: ServerOptions) {
  const server = await startServer(options)
  const client = connect({ endpoints: server.clientUrls[0]!, timeoutMs: PATIENT_MS })
  const stop = () => server.stop().finally(() => client.close())
  cleanups.push(stop)
  return { client, server, stop }
}

const readRefusal = (options: ServerOptions) =>
  start(options).then(
    () => 'the member has started',
    (error: Error) => error.message,
  )

const HARMS: Record<string, (log: string, olderCopy: string) => void> = {
  deleted: (log) => rmSync(log, { recursive: true }),
  damaged(log) {
    const name = readdirSync(log, { recursive: true, encoding: 'utf8' }).find((each) =>
      each.endsWith('.log'),
    )!
    writeFileSync(join(log, name), Buffer.alloc(8), { flag: 'r+' })
  },
  'older than the database': (log, olderCopy) => cpSync(olderCopy, log, { recursive: true }),
}

describeWithTools(POSIX, 'the only voter gets its data back', () => {
  test.each([
    ['deleted', false],
    ['damaged', true],
    ['older than the database', false],
  ])('if its log is %s', async (harm, hasWalDir) => {
    const [given] = await createOptions(['a'])
    const options = { ...given, ...(hasWalDir && { walDir: createFolderPath() }) }
    const [log, olderCopy] = [options.walDir ?? `${options.dataDir}/member/log`, createFolderPath()]
    await (await start(options)).stop()
    cpSync(log, olderCopy, { recursive: true })
    const { client, stop } = await start(options)
    await client.kv.put('order', '1')
    await client.cluster.addLearner(['http://127.0.0.1:1'])
    await stop()
    HARMS[harm]!(log, olderCopy)

    const message = await readRefusal(options)
    expect(message).toContain('do not delete its data')
    const advised = /run "(.*)"/.exec(message)![1]
    const line = `conclave() { '${process.execPath}' '${COMMAND}' "$@"; }; ${advised}`
    const shell = { program: 'sh', first: ['-c', line] }
    expect(await run(shell, [])).toMatchObject({ code: 0 })
    for (const [, from, to] of message.matchAll(/move (.*?) away and (.*?) into its place/g)) {
      renameSync(from!, `${from}.away`)
      renameSync(to!, from!)
    }
    const restored = await start(options)
    expect((await restored.client.kv.get('order'))?.text()).toBe('1')
    await restored.client.kv.put('order', '2')
  })
})

test('one of two members comes back through the other, which is no majority', async () => {
  const [a, b] = (await createOptions(['a', 'b'])) as [ServerOptions, ServerOptions]
  const members = await Promise.all([start(a), start(b)])
  await members[0].client.kv.put('order', '1')
  for (const { stop } of members) await stop()
  HARMS['damaged']!(`${b.dataDir}/member/log`, '')

  const message = await readRefusal(b)
  expect(message).toMatch(/move its data directory .*away.*--force-new-cluster/)
  expect(message).not.toMatch(/delete|snapshot restore/)
  const { client } = await start({ ...a, forceNewCluster: true })
  renameSync(b.dataDir!, `${b.dataDir}.away`)
  await client.cluster.add(b.initialAdvertisePeerUrls!)
  const added = await start({ ...b, initialClusterState: 'existing' })
  expect((await added.client.kv.get('order'))?.text()).toBe('1')
})

test('a member that has lost its database too names the ways for any cluster', async () => {
  const [options] = (await createOptions(['a'])) as [ServerOptions]
  await (await start(options)).stop()
  HARMS['damaged']!(`${options.dataDir}/member/log`, '')
  rmSync(`${options.dataDir}/member/db`)
  const message = await readRefusal(options)
  expect(message).toMatch(/If the other members have a leader.*If no other member has the data/)
  expect(message).not.toContain('delete')
})
