/**
 * Measures simulated seconds per second of CPU time, with three members and a steady load.
 *
 * Usage: `node dist/test/support/simulator/speed.js [seconds] [requests/s]`.
 */

import { Simulation } from './simulation.js'

const seconds = Number(process.argv[2] ?? 60)
const requestsPerSecond = Number(process.argv[3] ?? 200)
const CLIENTS = 10
const SLICE_SECONDS = 2

const simulation = await Simulation.start()
let responses = 0
for (let i = 0; i < CLIENTS; i++) {
  const process = simulation.process(`c${i}`)
  const client = process.connect()
  const sendRequest = async (): Promise<void> => {
    const key = `k${process.random.between(0, 99)}`
    if (process.random.chance(0.5)) await client.kv.put(key, `${responses}`)
    else await client.kv.get(key)
    responses++
  }
  const loop = (): void => {
    const intervalMs = (CLIENTS * 1000) / requestsPerSecond
    process.clock.after(intervalMs * (0.5 + process.random.next()), loop)
    sendRequest().catch(() => {})
  }
  loop()
}
// Warm up, because the JIT compiler needs a few seconds.
await simulation.run(20_000)
responses = 0
const slices: number[] = []
for (let passed = 0; passed < seconds; passed += SLICE_SECONDS) {
  const before = process.cpuUsage()
  await simulation.run(SLICE_SECONDS * 1000)
  const used = process.cpuUsage(before)
  slices.push((used.user + used.system) / 1e6)
}
slices.sort((a, b) => a - b)
const times = (cpuSeconds: number): string => (SLICE_SECONDS / cpuSeconds).toFixed(1)
const mean = slices.reduce((sum, slice) => sum + slice, 0) / slices.length
const best = slices[Math.floor(slices.length / 10)]!
console.log(
  `simulated seconds per second of CPU: ${times(mean)} on average, ${times(best)} in the best tenth; ${responses} responses, log ${simulation.log.hash}`,
)
await simulation.stop()
