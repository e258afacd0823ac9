/** Tests the stop of a process that has only just started. */

import { PassThrough } from 'node:stream'
import { expect, jest, test } from '@jest/globals'
import { createProcSession } from '../../../test/support/processes/proc-session.js'
import { loadProcesses } from './load-processes.js'
import { readProcOptions } from './proc-options.js'
import { ProcessGroup } from './process-group.js'
import { STOP_TIMEOUT_MS } from './process-manager.js'

jest.setTimeout(60_000)

/** Times from the start to the stop. A shell takes about a millisecond to start its command. */
const OFFSETS_MS = Array.from({ length: 150 }, (_, index) => index / 100)

test.each(['sleep 60', 'exec sleep 60'])(
  "'%s' gets the signal of a stop at any moment of its start",
  async (command) => {
    const { directory } = await createProcSession({ Procfile: `a: ${command}` })
    const flags = await readProcOptions(['-basedir', directory], {})
    const [program] = await loadProcesses(flags, process.env)
    const options = { stopTimeoutMs: STOP_TIMEOUT_MS, output: new PassThrough(), onLine() {} }
    const exits = await Promise.all(
      OFFSETS_MS.map((offsetMs) => {
        const group = new ProcessGroup(program!, options)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, offsetMs)
        group.stop('SIGINT')
        return group.ended
      }),
    )
    expect(exits.filter(({ wasKilled, wasRequested }) => wasKilled || !wasRequested)).toEqual([])
  },
)
