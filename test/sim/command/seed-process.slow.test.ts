/**
 * Tests that a seed fails if its worker process crashes, hangs or runs out of memory, and that the
 * process is then replaced.
 */

import { pathToFileURL } from 'node:url'
import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { SeedProcess, type SeedProcessOptions, StartError } from './seed-process.js'
import { STUB_SEEDS, STUB_START } from './stub-seeds.js'

const program = pathToFileURL('dist/test/sim/command/stub-worker.js')
const started: SeedProcess[] = []

function startStub(options: SeedProcessOptions = {}): SeedProcess {
  const stub = new SeedProcess({ program, ...options })
  started.push(stub)
  return stub
}

afterEach(() => {
  jest.useRealTimers()
  for (const stub of started.splice(0)) stub.kill()
})

/** Returns the rule that a seed violates. */
async function ruleOf(stub: SeedProcess, seed: number): Promise<string | undefined> {
  return (await stub.run({ subject: { seed } }))?.result.violation?.rule
}

describe('a worker process', () => {
  test('returns the result and the cost of a run', async () => {
    const outcome = await startStub().run({ subject: { seed: 5 } })
    expect(outcome?.result).toMatchObject({
      seed: 5,
      simulatedMs: 60_000,
      faults: { partition: 5 },
    })
    expect(outcome?.result.violation).toBeUndefined()
    expect(outcome?.cost.memoryBytes).toBeGreaterThan(1e6)
  })

  test('that exits is replaced, and its seed fails', async () => {
    const stub = startStub()
    expect(await ruleOf(stub, STUB_SEEDS.dies)).toBe('died')
    expect(await ruleOf(stub, 1)).toBeUndefined()
  })

  test('in an endless loop is killed and replaced', async () => {
    const stub = startStub()
    const outcome = await stub.run({ subject: { seed: STUB_SEEDS.hangs } })
    expect(outcome?.result.violation).toEqual({
      rule: 'hung',
      message: 'The run made no simulated step in 1 s of CPU time',
    })
    expect(await ruleOf(stub, 1)).toBeUndefined()
  })

  test('reports a run that waits forever, and continues', async () => {
    const stub = startStub()
    expect(await ruleOf(stub, STUB_SEEDS.deadlocks)).toBe('hung')
    expect(await ruleOf(stub, STUB_SEEDS.deadlocks)).toBe('hung')
    expect(await ruleOf(stub, 1)).toBeUndefined()
  })

  test('may wait for a core, and use CPU time for as long as it makes steps', async () => {
    expect(await ruleOf(startStub(), STUB_SEEDS.isSlow)).toBeUndefined()
  })

  test('that runs out of memory is replaced, and its seed violates the rule `memory`', async () => {
    const stub = startStub({ execArgv: ['--max-old-space-size=40'] })
    expect(await ruleOf(stub, STUB_SEEDS.eats)).toBe('memory')
    expect(await ruleOf(stub, 1)).toBeUndefined()
  })

  test('turns an error in a run into a violation', async () => {
    const outcome = await startStub().run({ subject: { seed: STUB_SEEDS.throws } })
    expect(outcome?.result.violation?.rule).toBe('crash')
    expect(outcome?.result.violation?.message).toMatch(/simulated crash/)
  })

  test('that uses too much memory is replaced after its run', async () => {
    const stub = startStub({ memoryBytesMax: 1 })
    const first = await stub.run({ subject: { seed: STUB_SEEDS.differs } })
    const second = await stub.run({ subject: { seed: STUB_SEEDS.differs } })
    // The line contains the process id and the number of its runs.
    expect(first?.result.lastEvents[1]).toMatch(/ 1$/)
    expect(second?.result.lastEvents[1]).toMatch(/ 1$/)
  })

  test('returns no outcome after kill()', async () => {
    const stub = startStub()
    const running = stub.run({ subject: { seed: STUB_SEEDS.hangs } })
    stub.kill()
    expect(await running).toBeUndefined()
    expect(await stub.run({ subject: { seed: 1 } })).toBeUndefined()
  })

  test('that cannot be started causes an error, not a failed seed', async () => {
    const stub = startStub({ program: pathToFileURL('dist/test/sim/command/no-such-program.js') })
    const run = stub.run({ subject: { seed: 1 } })
    await expect(run).rejects.toThrow(StartError)
    await expect(run).rejects.toThrow(/failed to start: [\s\S]*no-such-program/)
  })

  test('may wait for a core for any time while it starts', async () => {
    jest.useFakeTimers()
    const rule = ruleOf(startStub(), STUB_SEEDS.breaks)
    jest.runAllTimers()
    expect(await rule).toBe('stale-read')
  })

  test.each([
    ['hangs', /failed to start: .* 1 s of CPU time/],
    ['deadlocks', /failed to start: .*unsettled top-level await/],
  ])('that %s while it starts causes an error', async (start, message) => {
    const stub = startStub({ env: { [STUB_START]: start } })
    await expect(stub.run({ subject: { seed: 1 } })).rejects.toThrow(message)
  })
})
