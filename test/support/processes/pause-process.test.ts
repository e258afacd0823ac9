/** No thread of a process runs after `pauseProcess` has resolved. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from '@jest/globals'
import { POSIX, testWithTools } from '../skip.js'
import { endWithParent } from './end-with-parent.js'
import { pauseProcess } from './pause-process.js'

const ROUNDS = 30

/** Three worker threads append to a file without a pause. */
const PROGRAM = `
const { Worker } = require('node:worker_threads')
const append = \`
  const fs = require('node:fs')
  const file = fs.openSync(require('node:worker_threads').workerData, 'a')
  for (;;) fs.writeSync(file, 'x')
\`
for (let i = 0; i < 3; i++) new Worker(append, { eval: true, workerData: process.argv[1] })
`

testWithTools(POSIX, 'the threads of a paused process write nothing', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-pause-'))
  const path = join(directory, 'output')
  const size = () => statSync(path, { throwIfNoEntry: false })?.size ?? 0
  const child = spawn(process.execPath, ['-e', PROGRAM, path], { stdio: 'ignore' })
  endWithParent(child)
  try {
    let sizeAtPause = 0
    for (let round = 0; round < ROUNDS; round++) {
      while (size() === sizeAtPause) await nextTurn()
      await pauseProcess(child.pid!)
      sizeAtPause = size()
      for (let turn = 0; turn < 200; turn++) await nextTurn()
      expect(size()).toBe(sizeAtPause)
      child.kill('SIGCONT')
    }
  } finally {
    child.kill('SIGKILL')
    await once(child, 'exit')
    rmSync(directory, { recursive: true })
  }
})
