/** One run of `conclave benchmark`: the clients, the progress line and the reports. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Client } from '../../../client/index.js'
import type { CliContext } from '../../core/cli-context.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { withProgress } from '../../core/output/progress.js'
import { type Load, runLoad, type SendRequest } from './load.js'
import { Measurements } from './measurements.js'
import { formatPerfdash, formatReport, type ReportFlags } from './report.js'

/** The flags that all workloads accept. */
export interface BenchmarkFlags extends ReportFlags {
  readonly conns: number
  readonly clients: number
  /** In milliseconds; 0 for never. */
  readonly autoSyncInterval: number
  readonly targetLeader?: boolean
  readonly reportPerfdash?: boolean
}

/** Number and rate of requests. */
export type LoadFlags = Pick<Load, 'total' | 'rate'>

/** Runs one subcommand and prints its reports. */
export type Workload<Flags> = (
  run: BenchmarkRun,
  flags: Flags,
  args: readonly string[],
) => Promise<void>

/** The services that a workload uses. */
export class BenchmarkRun {
  constructor(
    readonly context: CliContext,
    readonly flags: BenchmarkFlags,
    readonly clients: readonly Client[],
    readonly signal: AbortSignal,
  ) {}

  /** Sends requests and shows the progress. */
  send({ total, rate = 0 }: LoadFlags, send: SendRequest, clients = this.clients): Promise<void> {
    return withProgress(this.context.terminal, { label: 'Requests' }, (progress) =>
      runLoad({ clients, total, rate, signal: this.signal }, (client, index, worker) => {
        progress.update(index, total)
        return send(client, index, worker)
      }),
    )
  }

  /** Sends requests and measures each of them. */
  async measure(load: LoadFlags, send: SendRequest): Promise<Measurements> {
    const measurements = new Measurements()
    await this.send(load, (...request) => measurements.measure(() => send(...request)))
    return measurements
  }

  /** Prints a report after `title`. @throws {CliError} if the perfdash file cannot be written. */
  report(operation: string, measurements: Measurements, title = ''): void {
    const { stdout, env } = this.context.terminal
    stdout.write(title + formatReport(measurements, this.flags))
    if (!this.flags.reportPerfdash) return
    const directory = env['ARTIFACTS'] || '_artifacts'
    const time = new Date().toISOString().replace(/\.\d+/, '')
    const path = join(directory, `EtcdAPI_benchmark_${operation}_${time}.json`)
    try {
      mkdirSync(directory, { recursive: true })
      writeFileSync(path, formatPerfdash(measurements, operation))
    } catch (error) {
      throw benchmarkError(`cannot write the report: ${(error as Error).message}`)
    }
    this.context.print([`Successfully created a JSON perf report at ${path}`])
  }
}

/** Creates an error with exit code 1, which etcd's `benchmark` also uses for invalid arguments. */
export function benchmarkError(message: string): CliError {
  return new CliError(ExitCode.ERROR, message)
}
