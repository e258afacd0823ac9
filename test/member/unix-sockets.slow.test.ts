/** Members that clients and peers reach only through Unix sockets. */

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect } from '@jest/globals'
import { type Server, startServer } from '../../server/index.js'
import { connectPatiently } from '../support/client/patient.js'
import { POSIX, testWithTools } from '../support/skip.js'

let directory: string
const servers: Server[] = []

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'unix-'))
})
afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.stop()))
  await rm(directory, { recursive: true, force: true })
})

const url = (name: string) => `unix://${join(directory, name)}`

async function start(name: string, names: readonly string[]): Promise<Server> {
  const server = await startServer({
    name,
    storage: 'memory',
    listenClientUrls: [url(`${name}.client`)],
    advertiseClientUrls: [url(`${name}.client`)],
    listenPeerUrls: [url(`${name}.peer`)],
    initialAdvertisePeerUrls: [url(`${name}.peer`)],
    initialCluster: Object.fromEntries(names.map((each) => [each, [url(`${each}.peer`)]])),
  })
  servers.push(server)
  return server
}

testWithTools(
  POSIX,
  'a cluster serves requests, and its socket files are deleted when it stops',
  async () => {
    const members = await Promise.all(['a', 'b'].map((name) => start(name, ['a', 'b'])))
    await Promise.all(members.map((member) => member.ready()))
    const client = connectPatiently({ endpoints: [url('b.client')] })
    try {
      await client.kv.put('k', 'v')
      expect(await client.kv.get('k').then((kv) => kv?.value.toString())).toBe('v')
      const list = await client.cluster.list()
      expect(list.map(({ peerUrls }) => peerUrls[0]).sort()).toEqual([url('a.peer'), url('b.peer')])
    } finally {
      client.close()
    }
    await Promise.all(servers.splice(0).map((server) => server.stop()))
    expect(existsSync(join(directory, 'a.client'))).toBe(false)
  },
)

testWithTools(
  POSIX,
  'the socket file of a killed process is replaced; a socket in use or another file prevents the start',
  async () => {
    const path = join(directory, 'a.client')
    const program = `require('net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`
    spawnSync(process.execPath, ['-e', program])
    expect(existsSync(path)).toBe(true)
    await (await start('a', ['a'])).ready()
    const second = {
      storage: 'memory',
      listenClientUrls: [],
      listenPeerUrls: [url('a.client')],
      initialAdvertisePeerUrls: [url('a.client')],
    } as const
    await expect(startServer(second)).rejects.toMatchObject({ code: 'EADDRINUSE' })
    await writeFile(join(directory, 'file'), 'precious')
    await expect(startServer({ ...second, listenPeerUrls: [url('file')] })).rejects.toMatchObject({
      code: 'EADDRINUSE',
    })
    expect(existsSync(join(directory, 'file'))).toBe(true)
  },
)
