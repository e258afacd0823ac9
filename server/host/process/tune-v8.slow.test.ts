/** The tuning of V8. Each test runs in a process of its own. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'

const MODULE = new URL('../../../dist/server/host/process/tune-v8.js', import.meta.url)

/** Runs a script that can call `allocate()` and `sizeMb()`, and returns the number it prints. */
async function run(script: string): Promise<number> {
  const source = `
    import { getHeapSpaceStatistics } from 'node:v8'
    import { limitYoungGeneration } from ${JSON.stringify(MODULE.href)}
    const kept = []
    function allocate() {
      for (let i = 0; i < 2e6; i++) kept[i % 50_000] = { i, list: [i] }
    }
    const sizeMb = () =>
      getHeapSpaceStatistics().find((space) => space.space_name === 'new_space').space_size / 1e6
    ${script}`
  const args = ['--input-type=module', '--eval', source]
  return Number((await promisify(execFile)(process.execPath, args)).stdout)
}

test('the young generation stays small while the process is not busy', async () => {
  expect(await run('allocate(); console.log(sizeMb())')).toBeGreaterThan(8)
  expect(await run('limitYoungGeneration(); allocate(); console.log(sizeMb())')).toBeLessThan(4)
})

test('the young generation grows once the process is busy', async () => {
  const script = `
    limitYoungGeneration()
    while (sizeMb() < 8) {
      allocate()
      await new Promise(setImmediate)
    }
    console.log(sizeMb())`
  expect(await run(script)).toBeGreaterThan(8)
})

test('the young generation grows with much data, even if the process is not busy', async () => {
  const script = `
    const { mock } = await import('node:test')
    const { getNodeHeap } = await import(${JSON.stringify(new URL('heap-node.js', MODULE).href)})
    const setTimer = mock.method(globalThis, 'setInterval')
    limitYoungGeneration()
    getNodeHeap().data.add({ heapBytes: 1e7 })
    for (const call of setTimer.mock.calls) call.arguments[0]()
    allocate()
    console.log(sizeMb())`
  expect(await run(script)).toBeGreaterThan(8)
})

test('after the start, an idle process checks its data once a second', async () => {
  const script = `
    const { mock } = await import('node:test')
    const { getNodeHeap } = await import(${JSON.stringify(new URL('heap-node.js', MODULE).href)})
    mock.timers.enable({ apis: ['setInterval'] })
    mock.method(performance, 'eventLoopUtilization', () => ({ utilization: 0 }))
    const advance = (ms) => { for (; ms > 0; ms -= 100) mock.timers.tick(100) }
    limitYoungGeneration()
    advance(3_000)
    let checks = 0
    getNodeHeap().data.add({ get heapBytes() { return ++checks } })
    advance(10_000)
    console.log(checks)`
  expect(await run(script)).toBe(10)
})
