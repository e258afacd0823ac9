/** `conclave init --update` with folders that 0.3 wrote, and that their operator has edited. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import { STAND_IN_TOOLS } from '../../support/deploy/stand-in-cluster.js'
import { createMachines } from '../../support/deploy/stand-in-machines.js'
import { sampleCases } from '../../support/depth.js'
import { describeWithTools } from '../../support/skip.js'
import { run } from '../../support/tools/command-run.js'
import { runInProcess } from '../../support/tools/own-command.js'
import { loadFolder } from './stored-data.js'

const read = (...path: string[]) => readFileSync(join(...path), 'utf8')
const update = async (folder: string) =>
  (await runInProcess(['init', '--update', `--dir=${folder}`])).stdout

describe('the scripts of 0.3', () => {
  describeWithTools(STAND_IN_TOOLS, 'on machines', () => {
    test.each(sampleCases(['systemd', 'compose'], 1))(
      'work under %s, and are updated without losing an edit',
      async (platform) => {
        const folder = await loadFolder('0.3', platform)
        const cluster = await createMachines(folder)
        const edited = [
          'platform.sh',
          'members/a/service.sh',
          'members/a/conclave.env',
          'members/a/member.sh',
        ]
        for (const path of edited) cluster.edit(path, (text) => `${text}MINE=1`)
        const script = { program: 'sh', first: [join(folder, 'deploy.sh')] }
        expect(await run(script, [], { env: cluster.env })).toMatchObject({ code: 0 })
        const file = await cluster.save('restored')
        await cluster.write('old')
        expect((await cluster.deploy()).output).toContain('conclave init --update')

        const settings = read(folder, 'members/a/conclave.env')
        expect((await update(folder)).match(/You had edited \S+/g)).toEqual([
          'You had edited members/a/member.sh.',
        ])
        expect(await update(folder)).toContain('is up to date')
        for (const path of edited)
          expect(read(folder, path.replace('member.sh', '$&.edited'))).toMatch(/^MINE=1$/m)
        const added = read(folder, 'members/a/conclave.env').replace(settings, '').match(/^\w+/gm)
        expect(added).toEqual(platform === 'compose' ? ['ETCD_IDLE_AFTER_REMOVAL'] : null)
        if (platform === 'compose')
          expect(read(folder, 'members/a/compose.yaml')).toMatch(
            /conclave:0\.3\.0.*backups\/conclave:rslave\n/s,
          )
        await cluster.mustDeploy(...(platform === 'compose' ? [] : ['--restore', file]))
        expect(await cluster.read()).toEqual(
          Array(3).fill(platform === 'compose' ? 'old' : 'restored'),
        )
      },
    )
  })
})

describe('users are isolated only on request', () => {
  test.each([
    ['systemd', 'c'],
    ['kubernetes', 'all'],
  ])('on %s', async (platform, member) => {
    const folder = await loadFolder('0.3', platform)
    const readSettings = () => read(folder, 'members', member, 'conclave.env')
    await update(folder)
    const before = readSettings()
    await runInProcess(['init', '--update', '--isolate-users', `--dir=${folder}`])
    expect(readSettings()).toBe(`${before}ETCD_ISOLATE_USERS=true\n`)
  })
})
