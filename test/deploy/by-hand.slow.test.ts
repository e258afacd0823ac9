/** `member.sh`, as an operator without ssh runs it on each machine. */

import { appendFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, jest, test } from '@jest/globals'
import { createFolderPath, initCluster } from '../support/cluster-folder.js'
import { STAND_IN_TOOLS, type StandInHost } from '../support/deploy/stand-in-cluster.js'
import { createMachines } from '../support/deploy/stand-in-machines.js'
import { sampleCases } from '../support/depth.js'
import { OperatedFolder } from '../support/operated-folder.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { isServed } from '../support/tools/is-served.js'

jest.setTimeout(300_000)

describeWithTools(STAND_IN_TOOLS, 'member.sh', () => {
  test.each(sampleCases(['systemd', 'compose'], 1))(
    'under %s makes the checks of deploy.sh',
    async (platform) => {
      const folder = new OperatedFolder(await initCluster('--hosts=a,b,c', `--for=${platform}`))
      const [cluster, old] = [await createMachines(folder.dir), createFolderPath()]
      cpSync(folder.dir, old, { recursive: true })
      const runOn = async (host: StandInHost, command: string) => {
        const line = `PATH=${cluster.env['PATH']}; ${cluster.runOn(host, command)}`
        const { code, stdout, stderr } = await run({ program: 'sh', first: ['-c'] }, [line])
        return { code, output: stdout + stderr }
      }
      const install = async (host: StandInHost, from: string, change = (_copy: string) => {}) => {
        const copy = createFolderPath()
        cpSync(join(from, 'members', host.id), copy, { recursive: true })
        for (const path of ['member.sh', 'service.sh'].map((name) => join(copy, name))) {
          const script = host
            .mapPaths(readFileSync(path, 'utf8'))
            .replace('find "', `$&${host.machine.root}`)
          const owner = `owner=${process.getuid!()}`
          writeFileSync(
            path,
            script.replace(/^owner=.*/m, owner).replace('-x /usr/local/bin/conclave', 'x'),
          )
        }
        change(copy)
        return runOn(host, `sh ${copy}/member.sh`)
      }
      const a = cluster.find('a')
      const readInstalled = () => readFileSync(a.mapPaths('/etc/conclave/conclave.env'), 'utf8')
      for (const host of cluster.hosts)
        expect(await install(host, old)).toEqual({
          code: 0,
          output: expect.stringContaining('"existing"'),
        })
      await cluster.write('kept')
      if (platform === 'compose') expect(a.variables['ETCD_INITIAL_CLUSTER_STATE']).toBe('existing')

      const installed = readInstalled()
      expect(await install(a, old)).toEqual({ code: 0, output: '' })
      const addMistake = (copy: string) =>
        appendFileSync(join(copy, 'conclave.env'), 'ETCD_BACKUP_COUNT=many\n')
      expect((await install(a, old, addMistake)).output).toMatch(
        /BACKUP_COUNT.*Nothing was installed/s,
      )
      expect(readInstalled()).toBe(installed)

      const [leaked, endpoint] = [folder.copyTls('admin'), a.machine.map('https://localhost:2379')]
      await folder.run('certs', 'revoke', 'admin')
      for (const host of cluster.hosts)
        expect(await install(host, folder.dir)).toMatchObject({ code: 0 })
      expect(await install(a, old)).toEqual({
        code: 1,
        output: expect.stringMatching(/that \.\/crl.pem does not list.*newest copy/),
      })
      expect(readFileSync(a.mapPaths('/etc/conclave/crl.pem'), 'utf8')).toBe(
        folder.read('members/a/crl.pem'),
      )
      await waitFor('the refusal', async () => !(await isServed(endpoint, leaked)))

      const [c, starts] = [cluster.find('c'), a.starts]
      const change = (copy: string) =>
        appendFileSync(join(copy, 'conclave.env'), 'ETCD_BACKUP_COUNT=48\n')
      const [, advice] = /settings, run: (.*)/.exec((await install(a, folder.dir, change)).output)!
      const restart = () => runOn(a, advice!.replace(a.machine.root, ''))
      await c.stop()
      await waitFor('the loss of c', async () => {
        const metrics = await (await fetch(`${a.machine.url(2381)}/metrics`)).text()
        return /^etcd_network_active_peers.* 0$/m.test(metrics) && /has_leader 1$/m.test(metrics)
      })
      expect(await restart()).toEqual({
        code: 1,
        output: expect.stringContaining('only 1 of the 2'),
      })
      expect(a.starts).toBe(starts)
      await c.start(c.variables)
      await waitFor('the restart', async () => (await restart()).code === 0)
      expect(a.variables['ETCD_BACKUP_COUNT']).toBe('48')

      for (const host of cluster.hosts) await host.stop()
      rmSync(a.mapPaths('/var/lib/conclave/data'), { recursive: true })
      expect((await install(a, folder.dir)).code).not.toBe(0)
      expect(a.server).toBeUndefined()
    },
  )
})
