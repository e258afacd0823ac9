/** `member.sh`, as an operator without ssh runs it on each machine. */

import { appendFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, jest, test } from '@jest/globals'
import { createFolderPath, initCluster } from '../support/cluster-folder.js'
import { STAND_IN_TOOLS, type StandInHost } from '../support/deploy/stand-in-cluster.js'
import { createMachines } from '../support/deploy/stand-in-machines.js'
import { OperatedFolder } from '../support/operated-folder.js'
import { describeWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { isServed } from '../support/tools/is-served.js'

jest.setTimeout(300_000)

describeWithTools(STAND_IN_TOOLS, 'member.sh', () => {
  test.each(['systemd', 'compose'])('under %s makes the checks of deploy.sh', async (platform) => {
    const folder = new OperatedFolder(await initCluster('--hosts=a,b,c', `--for=${platform}`))
    const [cluster, old] = [await createMachines(folder.dir), createFolderPath()]
    cpSync(folder.dir, old, { recursive: true })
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
      const line = `PATH=${cluster.env['PATH']}; ${cluster.runOn(host, `sh ${copy}/member.sh`)}`
      const { code, stdout, stderr } = await run({ program: 'sh', first: ['-c'] }, [line])
      return { code, output: stdout + stderr }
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
      /BACKUP_COUNT.*nothing was installed/s,
    )
    expect(readInstalled()).toBe(installed)

    const [leaked, endpoint] = [folder.copyTls('admin'), a.machine.map('https://localhost:2379')]
    await folder.run('certs', 'revoke', 'admin')
    for (const host of cluster.hosts)
      expect(await install(host, folder.dir)).toMatchObject({ code: 0 })
    expect(await install(a, old)).toEqual({
      code: 1,
      output: expect.stringContaining('newest copy'),
    })
    expect(readFileSync(a.mapPaths('/etc/conclave/crl.pem'), 'utf8')).toBe(
      folder.read('members/a/crl.pem'),
    )
    while (await isServed(endpoint, leaked));

    for (const host of cluster.hosts) await host.stop()
    rmSync(a.mapPaths('/var/lib/conclave/data'), { recursive: true })
    expect((await install(a, folder.dir)).code).not.toBe(0)
    expect(a.server).toBeUndefined()
  })
})
