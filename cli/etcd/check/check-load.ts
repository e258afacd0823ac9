/** The steps that both checks take: choosing a load, writing its keys, and removing them. */

import { randomFillSync } from 'node:crypto'
import { toRange } from '../../../client/kv/range.js'
import { KV, Maintenance } from '../../../client/wire/methods.js'
import { quote } from '../../../server/config/go-values.js'
import type { CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode, toCliError } from '../../core/cli-error.js'
import { createInterruptSignal } from '../../core/interruption.js'
import { withProgress } from '../../core/output/progress.js'
import { createLoadClients, type Load, runLoad } from '../benchmark/load.js'
import { Measurements } from '../benchmark/measurements.js'
import { withClient } from '../commands/endpoint.js'

const CLEANUP_TIMEOUT_MS = 30_000
const RANDOM_KEY_BYTES = 8
const SIZES = [
  { names: ['s', 'small'], clients: 50, rate: 150, keys: 10_000 },
  { names: ['m', 'medium'], clients: 200, rate: 1000, keys: 100_000 },
  { names: ['l', 'large'], clients: 500, rate: 8000, keys: 1_000_000 },
  { names: ['xl', 'xLarge'], clients: 1000, rate: 15_000, keys: 3_000_000 },
]

/** The flags of both checks. */
export interface CheckFlags {
  readonly load: string
  readonly prefix: string
  readonly autoCompact?: boolean
  readonly autoDefrag?: boolean
}

interface Writes extends Omit<Load, 'clients' | 'signal'> {
  readonly clients: number
  readonly keyBytes: number
  readonly valueBytes: number
}

/** Returns the size of the load. @throws {CliError} if it is unknown, or the prefix has keys. */
export async function prepareCheck(context: CliContext, { load, prefix }: CheckFlags) {
  const size = SIZES.find(({ names }) => names.includes(load))
  if (size === undefined) throw new CliError(ExitCode.BAD_FEATURE, `unknown load option ${load}`)
  if (prefix === '') throw badArguments('--prefix must not be empty: the check deletes its keys')
  if ((await context.client.kv.count({ prefix })) === 0) return size
  throw new CliError(
    ExitCode.INVALID_INPUT,
    `prefix ${quote(prefix)} has keys. Delete with 'conclave del --prefix ${prefix}' first`,
  )
}

/** Writes random keys under the prefix. @throws {CliError} if it is interrupted. */
export async function writeKeys(
  context: CliContext,
  prefix: string,
  writes: Writes,
): Promise<Measurements> {
  const clients = createLoadClients(context, writes.clients)
  const finished = new AbortController()
  const start = Buffer.from(prefix)
  const value = Buffer.alloc(writes.valueBytes)
  try {
    // Connecting and logging in must not count as the latency of the first requests.
    for (const client of clients) await client.kv.count({ prefix })
    const signal = createInterruptSignal(finished.signal)
    const measurements = new Measurements(writes.clock)
    await withProgress(context.terminal, { label: 'Writes' }, (progress) =>
      runLoad({ ...writes, clients, signal }, (client) => {
        const key = Buffer.concat([start], start.length + writes.keyBytes)
        randomFillSync(key, start.length, RANDOM_KEY_BYTES)
        progress.update(measurements.count, writes.total)
        return measurements.measure(() => client.rpc(KV.put, { key, value }))
      }),
    )
    if (signal.aborted) throw new CliError(ExitCode.INTERRUPTED, 'the check was interrupted')
    return measurements
  } finally {
    finished.abort()
    for (const client of clients) client.close()
  }
}

/** Deletes the keys, then compacts and defragments if the flags say so. @throws {CliError} */
export async function cleanUp(context: CliContext, flags: CheckFlags): Promise<void> {
  const { client } = context
  const { prefix } = flags
  const options = { timeoutMs: Math.max(CLEANUP_TIMEOUT_MS, context.options.commandTimeout) }
  const { header } = await client
    .rpc(KV.deleteRange, toRange({ prefix }), options)
    .catch((error) => {
      context.print([
        `FAIL: Cleanup failed during key deletion: ERROR(${toCliError(error).message})`,
      ])
      throw new CliError(ExitCode.ERROR, `keys may remain under ${quote(prefix)}: delete them`)
    })
  if (flags.autoCompact) {
    const revision = header?.revision ?? 0
    context.print([`Compacting with revision ${revision}`])
    await client.rpc(KV.compact, { revision, physical: true }, options)
    context.print([`Compacted with revision ${revision}`])
  }
  for (const endpoint of flags.autoDefrag ? context.options.endpoints : []) {
    context.print([`Defragmenting ${quote(endpoint)}`])
    await withClient(context, endpoint, (one) => one.rpc(Maintenance.defragment, {}, options))
    context.print([`Defragmented ${quote(endpoint)}`])
  }
}

/** Returns the lines about failed writes; none if all succeeded. */
export function formatFailures({ errors }: Measurements): string[] {
  const lines = [...errors].map(([text, count]) => `FAIL: ERROR(${text}) -> ${count}`)
  return lines.length > 0 ? ['FAIL: too many errors', ...lines] : []
}
