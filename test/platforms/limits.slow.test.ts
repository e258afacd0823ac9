/** A full disk and a limit on address space end in errors that name them, never in a signal. */

import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { expect } from '@jest/globals'
import { COMMAND } from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { createDirectory, DISK_PROGRAM, run, runDiskProgram } from './run.js'

const PROGRAM = [process.execPath, resolve('dist/test/platforms/limits-program.js')]
const UNSHARE = ['unshare', '--user', '--map-root-user', '--mount']

const works = ([program, ...args]: readonly string[]) =>
  spawnSync(program!, [...args, 'true']).status === 0

function findOutcomes(output: string, step: string): string[] {
  return [...output.matchAll(new RegExp(`^${step}: (.*)$`, 'gm'))].map(([, outcome]) => outcome!)
}

testWithTools(
  { unshare: works(UNSHARE) },
  'on a full disk, writing and creating fail with ENOSPC',
  async () => {
    const directory = createDirectory()
    const mount = ['sh', '-c', 'mount -t tmpfs -o size=112m none "$0" && exec "$@"', directory]
    const { status, output } = await run([...UNSHARE, ...mount, ...PROGRAM, 'disk', directory])
    expect({ status, output }).toEqual({ status: 0, output })
    const noSpace = expect.stringMatching(/^ENOSPC: no space left on device/)
    expect(findOutcomes(output, 'write')).toEqual(Array(8).fill(noSpace))
    expect(findOutcomes(output, 'create')).toEqual(Array(24).fill(noSpace))
  },
)

const prlimit = works(['prlimit'])

testWithTools(
  { prlimit },
  'two members, and a restore, run in 8 GiB of address space',
  async () => {
    const node = ['prlimit', `--as=${8 * 2 ** 30}`, process.execPath]
    const cwd = createDirectory()
    const result = await runDiskProgram([...node, DISK_PROGRAM], { cwd })
    expect(result).toEqual({ status: 0, output: 'ok\n' })
    const restored = await run([...node, COMMAND, 'snapshot', 'restore', 'backup.db'], { cwd })
    expect(restored).toEqual({ status: 0, output: expect.stringContaining('Restored revision') })
  },
)

testWithTools(
  { prlimit },
  'a database that outgrows the address space names the remedy',
  async () => {
    // glibc would reserve 64 MiB whenever a thread allocates memory for the first time.
    const env = { ...process.env, MALLOC_ARENA_MAX: '1' }
    const { status, output } = await run([...PROGRAM, 'addressSpace', createDirectory()], { env })
    expect({ status, output }).toEqual({ status: 0, output })
    const remedy = expect.stringMatching(/too little address space \(limit: \d+ MiB\).*ulimit -v/)
    expect(findOutcomes(output, 'small defragmentation')).toEqual(['works'])
    expect(findOutcomes(output, 'write until full')).toEqual([remedy])
    expect(findOutcomes(output, 'open with less')).toEqual([remedy])
    expect(findOutcomes(output, 'large defragmentation')).toEqual([remedy])
    expect(findOutcomes(output, 'write afterwards')).toEqual(['works'])
  },
)
