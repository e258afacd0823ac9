/** Clients in several languages see the same on our server and on etcd. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect } from '@jest/globals'
import { enableUsers, ROOT, USER } from '../support/auth/enable-users.js'
import { JwtFiles } from '../support/auth/jwt-files.js'
import { sampleCases } from '../support/depth.js'
import { etcdServer, OUR_COMMAND, ProcessCluster } from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { findEtcd, findTool } from '../support/tools/find-tool.js'
import { buildClient, type Command, clientPrograms, runCommand } from './clients/client-programs.js'
import { startPair } from './pair-of-servers.js'

const TEST_MS_MAX = 300_000
const etcd = findEtcd()
const files = new JwtFiles()
afterAll(() => files.remove())

/** Runs a client on both servers as a user who may use only the keys of its language. */
async function compareAsUser(command: Command, language: string, tokens: string): Promise<void> {
  const env = {
    LOGIN_USER: USER.username,
    LOGIN_PASSWORD: USER.password,
    ROOT_PASSWORD: ROOT.password,
  }
  const flags = [`--auth-token=${tokens}`, '--bcrypt-cost=4']
  const outputs: string[] = []
  for (const server of [OUR_COMMAND, etcdServer(etcd!)]) {
    // The Go client cannot replace an invalid token on Debian's etcd 3.4, so it skips that step.
    if (language === 'go' && server !== OUR_COMMAND && !process.env['ETCD_BIN'])
      env.ROOT_PASSWORD = ''
    const cluster = await ProcessCluster.start(1, { server, flags })
    try {
      await enableUsers({ endpoints: cluster.endpoints }, `${language}/`)
      outputs.push(await runCommand([...command, ...cluster.endpoints], undefined, env))
    } finally {
      await cluster.stop()
    }
  }
  expect(outputs[0]).toMatch(
    /forbidden key .*permission denied\nwrong password .*authentication failed/,
  )
  expect(outputs[0]).toBe(outputs[1])
}

for (const program of clientPrograms) {
  const { language, tools } = program
  const paths = tools.map((tool) => [tool, findTool(tool, `${tool.toUpperCase()}_BIN`)])
  testWithTools(
    { ...Object.fromEntries(paths), etcd },
    `the client in ${language} sees the same on both servers`,
    async () => {
      const directory = await mkdtemp(join(tmpdir(), `conclave-client-${language}-`))
      try {
        const command = await buildClient(program, directory)
        const { addresses, stop } = await startPair(etcd!, 'memory')
        try {
          const ours = await runCommand([...command, addresses.ours])
          expect(ours).toMatch(/^put 2\n/)
          expect(ours).toContain('requested lease not found')
          expect(ours).toBe(await runCommand([...command, addresses.etcd]))
        } finally {
          await stop()
        }
        if (program.canLogIn)
          for (const tokens of sampleCases(['simple', files.createOption('ES256')], 1))
            await compareAsUser(command, language, tokens)
      } finally {
        await rm(directory, { recursive: true, force: true })
      }
    },
    TEST_MS_MAX,
  )
}
