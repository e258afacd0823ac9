/** The workloads `put`, `txn-put` and `txn-mixed`. */

import { randomBytes } from 'node:crypto'
import { KV, Maintenance } from '../../../client/wire/methods.js'
import { formatDuration } from '../../../server/config/go-values.js'
import { formatByteSize } from '../../core/output/byte-size.js'
import { createKeys, type KeyFlags } from './keys.js'
import { Measurements } from './measurements.js'
import { announceConsistency, type ReadFlags } from './range.js'
import { type BenchmarkRun, benchmarkError, type LoadFlags, type Workload } from './run.js'

/** The flags of workloads that write. */
export interface WriteFlags extends LoadFlags, KeyFlags {
  readonly valSize: number
}

/** The flags of `put`. */
export interface PutFlags extends WriteFlags {
  readonly compactInterval: number
  readonly compactIndexDelta: number
  readonly checkHashkv?: boolean
}

/** The flags of `txn-mixed`. */
export interface MixedFlags extends WriteFlags, ReadFlags {
  readonly rwRatio: number
  readonly endKey?: string
}

/** Measures puts. */
export const put: Workload<PutFlags> = async (run, flags) => {
  const keyAt = createKeys(flags)
  const value = randomBytes(flags.valSize)
  const intervalMs = flags.compactInterval || Infinity
  let compactAtMs = performance.now() + intervalMs
  let compaction: Promise<unknown> | undefined
  const measurements = await run.measure(flags, async (client, index) => {
    const { header } = await client.rpc(KV.put, { key: keyAt(index), value })
    const revision = (header?.revision ?? 0) - flags.compactIndexDelta
    if (revision <= 0 || performance.now() < compactAtMs) return
    compactAtMs = Infinity
    compaction = client
      .rpc(KV.compact, { revision })
      .catch((error) => run.context.printError([`Warning: could not compact: ${error.message}`]))
      .finally(() => {
        compactAtMs = performance.now() + intervalMs
      })
  })
  await compaction
  run.report('put', measurements)
  run.context.print([''])
  if (flags.checkHashkv) await reportHash(run)
}

/** Measures transactions that consist of puts. */
export const txnPut: Workload<WriteFlags & { readonly txnOps: number }> = async (run, flags) => {
  const { txnOps, keySpaceSize } = flags
  if (txnOps > keySpaceSize)
    throw benchmarkError(
      `expected --txn-ops no larger than --key-space-size, got txn-ops(${txnOps}) key-space-size(${keySpaceSize})`,
    )
  const keyAt = createKeys({ ...flags, sequentialKeys: true })
  const value = randomBytes(flags.valSize)
  const measurements = await run.measure(flags, (client, index) => {
    const success = Array.from({ length: txnOps }, (_, i) => ({
      requestPut: { key: keyAt(index * txnOps + i), value },
    }))
    return client.rpc(KV.txn, { success })
  })
  run.report('txn-put', measurements)
  run.context.print([''])
}

/** Measures a random mix of transactions that read and transactions that write. */
export const txnMixed: Workload<MixedFlags> = async (run, flags) => {
  const { limit, rwRatio, endKey } = flags
  const keyAt = createKeys({ ...flags, sequentialKeys: true })
  const value = randomBytes(flags.valSize)
  const serializable = announceConsistency(run, flags)
  const requestRange = {
    key: Buffer.of(0),
    rangeEnd: Buffer.from(endKey || '\0'),
    limit,
    serializable,
  }
  const kinds = { Read: new Measurements(), Write: new Measurements() }
  await run.send(flags, (client, index) => {
    const isRead = Math.random() * (1 + rwRatio) < rwRatio
    const success = [isRead ? { requestRange } : { requestPut: { key: keyAt(index), value } }]
    return (isRead ? kinds.Read : kinds.Write).measure(() => client.rpc(KV.txn, { success }))
  })
  for (const [kind, measurements] of Object.entries(kinds)) {
    const title = `Total ${kind} Ops: ${measurements.count}\nDetails:`
    run.report(`txn-mixed-${kind.toLowerCase()}`, measurements, title)
    run.context.print([''])
  }
}

async function reportHash({ clients, context }: BenchmarkRun): Promise<void> {
  const client = clients[0]!
  const startMs = performance.now()
  const { hash } = await client.rpc(Maintenance.hashKV, {})
  const time = formatDuration(performance.now() - startMs)
  const { dbSize } = await client.rpc(Maintenance.status, {})
  context.print([
    'HashKV Summary:',
    `\tHashKV: ${hash}`,
    `\tEndpoint: ${client.endpoints[0]}`,
    `\tTime taken to get hashkv: ${time}`,
    `\tDB size: ${formatByteSize(dbSize)}`,
  ])
}
