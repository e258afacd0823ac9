/** `conclave du`: the prefixes that take the most space, and what each user has. */

import type { Client, KeyValue } from '../../../client/index.js'
import { prefixEnd } from '../../../client/kv/range.js'
import { readUsers } from '../../../doctor/internal.js'
import { countOf, hasCode } from '../../../recipes/internal.js'
import { formatByteSize } from '../../core/output/byte-size.js'
import type { Inspection } from './inspection.js'
import { PrefixSizes } from './prefix-sizes.js'

/** Lists the largest prefixes. It only reads, so it works during an alarm. */
export async function du(inspection: Inspection): Promise<void> {
  const { flags, context } = inspection
  const by = flags.byKeys ? 'keys' : 'bytes'
  const sizes = new PrefixSizes(flags.limit!, by)
  const total = { keys: 0, bytes: 0 }
  for await (const kv of readKeys(context.client, Buffer.from(inspection.findName() ?? ''))) {
    const bytes = kv.key.length + kv.value.length
    sizes.add(kv.keyString, bytes)
    total.keys++
    total.bytes += bytes
  }
  const items = sizes.finish()
  const table = inspection.tabulate(items, {
    SIZE: ({ bytes }) => formatByteSize(bytes),
    KEYS: ({ keys }) => keys,
    SHARE: (size) => `${Math.round((100 * size[by]) / total[by])}%`,
    PREFIX: ({ prefix }) => prefix,
  })
  const sum = `${formatByteSize(total.bytes)} in ${countOf(total.keys, 'key')}, without history.`
  const { users, lines } = await describeUsers(inspection, by)
  inspection.report({ ...total, items, users }, ...(items.length > 0 ? table : []), sum, ...lines)
}

async function describeUsers(inspection: Inspection, by: 'keys' | 'bytes') {
  // A proxy may not pass the request on, and the prefixes are useful without it.
  const reading = await readUsers(inspection.context.client).catch(() => undefined)
  if (!reading?.usages.length) return { lines: [] }
  const users = reading.usages.toSorted((a, b) => b[by] - a[by])
  const table = inspection.tabulate(users.slice(0, inspection.flags.limit), {
    STORED: (one) => `${formatByteSize(one.bytes)} of ${formatByteSize(one.bytesMax)}`,
    KEYS: (one) => `${one.keys} of ${one.keysMax}`,
    LEASES: (one) => (one.users.length > 1 ? '-' : `${one.leases} of ${one.leasesMax}`),
    USER: (one) => one.users.join(' + '),
  })
  const note = reading.isIsolated ? [] : ['The limits apply only on members with --isolate-users.']
  return { users, lines: ['', ...table, ...note] }
}

/** A full store is compacted every few seconds, so the read continues at a newer revision. */
async function* readKeys(client: Client, prefix: Uint8Array): AsyncGenerator<KeyValue> {
  const zero = Buffer.of(0)
  let last: Uint8Array | undefined
  for (;;) {
    const from = last ? Buffer.concat([last, zero]) : prefix.length > 0 ? prefix : zero
    const range = prefix.length > 0 ? { from, to: prefixEnd(prefix) } : { fromKey: from }
    try {
      for await (const kv of client.kv.stream(range)) {
        last = kv.key
        yield kv
      }
      return
    } catch (error) {
      if (!hasCode(error, 'compacted')) throw error
    }
  }
}
