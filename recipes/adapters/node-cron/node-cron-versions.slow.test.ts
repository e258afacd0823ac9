/** `distribute()` in programs with other versions of node-cron. Run `npm run build` first. */

import { cp, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { ROOT, runNode } from '../../../test/support/packed.js'

/** Schedules a task twice, as two processes would, and prints what became of one of its runs. */
const createProgram = (options: string) => `import { connect } from 'conclave'
import { distribute } from 'conclave/node-cron'
import { startCluster } from 'conclave/server'
import cron from 'node-cron'
const cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
const client = connect({ endpoints: cluster.endpoints, transport: cluster.transport })
try {
  distribute(client, ${options})
  const runs = {}
  const outcomes = await new Promise((resolve) => {
    const record = (outcome) => ({ date }) => {
      runs[date] = [...(runs[date] ?? []), outcome]
      if (runs[date].length === 2) resolve(runs[date].sort())
    }
    for (let i = 0; i < 2; i++)
      cron
        .schedule('* * * * * *', record('executed'), { name: 'beat', distributed: true })
        .on('execution:skipped', record('skipped'))
  })
  console.log(outcomes.join())
} catch (error) {
  console.log(error.code, error.message)
}
for (const task of cron.getTasks().values()) await task.destroy()
client.close()
await cluster.stop()
`

async function runWith(alias: string, options: string): Promise<string> {
  const project = await mkdtemp(join(tmpdir(), 'conclave-node-cron-'))
  try {
    const packages = join(project, 'node_modules')
    await cp(join(ROOT, 'node_modules', alias), join(packages, 'node-cron'), { recursive: true })
    await symlink(ROOT, join(packages, 'conclave'))
    await writeFile(join(project, 'main.mjs'), createProgram(options))
    const { stdout, stderr, code } = await runNode(['--no-warnings', 'main.mjs'], project)
    expect({ stderr, code }).toEqual({ stderr: '', code: 0 })
    return stdout
  } finally {
    await rm(project, { recursive: true, force: true })
  }
}

test.each(['node-cron-4.4', 'node-cron'])('with %s, a run is executed once', async (alias) => {
  expect(await runWith(alias, '{}')).toBe('executed,skipped\n')
})

test.each(['{}', '{ nodeCron: cron }'])(
  'a version without a run coordinator is refused, with the options %s',
  async (options) => {
    expect(await runWith('node-cron-4.2', options)).toMatch(/^failed-precondition .*4\.4\.1/)
  },
)
