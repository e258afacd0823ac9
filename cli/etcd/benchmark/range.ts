/** The workload `range`. */

import type { Client } from '../../../client/index.js'
import { toRange } from '../../../client/kv/range.js'
import type { Init } from '../../../client/wire/codec.js'
import type { RangeRequest } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import { type BenchmarkRun, benchmarkError, type LoadFlags, type Workload } from './run.js'

const PAGE_KEYS = 10_000

/** The flags of workloads that read. */
export interface ReadFlags {
  readonly consistency: 'l' | 's'
  readonly limit: number
}

type Switches = Partial<
  Record<'prefix' | 'countOnly' | 'keysOnly' | 'stream' | 'paginate', boolean>
>

/** Measures reads of a key or a range. */
export const range: Workload<LoadFlags & ReadFlags & Switches> = async (run, flags, args) => {
  const { limit, countOnly = false, keysOnly = false } = flags
  const [key = '', end = ''] = args
  if (args.length > 2 || (key === '' && !flags.prefix))
    throw benchmarkError('range takes a key and an optional range end, or --prefix')
  if (flags.paginate && limit > 0)
    throw benchmarkError('--paginate and --limit are mutually exclusive')
  if (countOnly && keysOnly)
    throw benchmarkError('`--keys-only` and `--count-only` cannot be set at the same time')
  const keys = flags.prefix
    ? toRange(key === '' ? { all: true } : { prefix: key })
    : { key: Buffer.from(key), rangeEnd: Buffer.from(end) }
  const request = {
    ...keys,
    limit,
    countOnly,
    keysOnly,
    serializable: announceConsistency(run, flags),
  }
  const measurements = await run.measure(flags, (client) => {
    if (flags.stream) return readStream(client, request, run.context.options.commandTimeout)
    return flags.paginate ? readPages(client, request) : client.rpc(KV.range, request)
  })
  run.report('range', measurements)
}

/** Prints the consistency of reads. Returns whether they are serializable. */
export function announceConsistency(
  { context }: BenchmarkRun,
  { consistency }: ReadFlags,
): boolean {
  context.print([`bench with ${consistency === 's' ? 'serializable' : 'linearizable'} range`])
  return consistency === 's'
}

function readStream(client: Client, request: Init<RangeRequest>, timeoutMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const stream = client.stream(KV.rangeStream, { timeoutMs })
    stream.receive({ message() {}, close: (error) => (error ? reject(error) : resolve()) })
    stream.send(request)
    stream.end()
  })
}

async function readPages(client: Client, first: Init<RangeRequest>): Promise<void> {
  const request = { ...first, limit: PAGE_KEYS, revision: 0 }
  for (;;) {
    const { header, kvs, more } = await client.rpc(KV.range, request)
    if (!more || kvs.length === 0) return
    request.revision ||= header?.revision ?? 0
    request.key = Buffer.concat([kvs.at(-1)!.key, Buffer.of(0)])
  }
}
