/** `conclave check perf`: writes at a fixed rate, and judges the result by etcdctl's thresholds. */

import type { Clock } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { CliContext } from '../../core/cli-context.js'
import { ExitCode } from '../../core/cli-error.js'
import type { Measurements } from '../benchmark/measurements.js'
import { type CheckFlags, cleanUp, formatFailures, prepareCheck, writeKeys } from './check-load.js'

const DURATION_SECONDS = 60
const RATE_SHARE_MIN = 0.9
const SLOWEST_SECONDS_MAX = 0.5
const STDDEV_SECONDS_MAX = 0.1

/** Runs the check. Returns the exit code. */
export async function checkPerf(
  context: CliContext,
  flags: CheckFlags,
  clock: Clock = nodeClock,
): Promise<number> {
  const { clients, rate } = await prepareCheck(context, flags)
  const measurements = await writeKeys(context, flags.prefix, {
    clients,
    rate,
    clock,
    total: rate * DURATION_SECONDS,
    durationMs: DURATION_SECONDS * 1000,
    keyBytes: 256,
    valueBytes: 1024,
  }).finally(() => cleanUp(context, flags))
  const lines = judge(measurements, rate)
  const hasPassed = lines.every((line) => line.startsWith('PASS'))
  context.print([...lines, hasPassed ? 'PASS' : 'FAIL'])
  return hasPassed ? ExitCode.SUCCESS : ExitCode.ERROR
}

function judge(measurements: Measurements, rate: number): string[] {
  const { perSecond, latencies, stddev } = measurements.summarize()
  const slowest = latencies.at(-1) ?? 0
  const throughput = `${Math.round(perSecond)} writes/s`
  return [
    ...formatFailures(measurements),
    perSecond > rate * RATE_SHARE_MIN
      ? `PASS: Throughput is ${throughput}`
      : `FAIL: Throughput too low: ${throughput}`,
    slowest <= SLOWEST_SECONDS_MAX
      ? `PASS: Slowest request took ${slowest.toFixed(6)}s`
      : `Slowest request took too long: ${slowest.toFixed(6)}s`,
    stddev <= STDDEV_SECONDS_MAX
      ? `PASS: Stddev is ${stddev.toFixed(6)}s`
      : `Stddev too high: ${stddev.toFixed(6)}s`,
  ]
}
