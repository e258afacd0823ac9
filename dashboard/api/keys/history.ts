/** Lists the versions of a key, by reading it again just before each change. */

import type { KeyValue } from '../../../client/index.js'
import { hasCode } from '../../../recipes/core/errors.js'
import type { Context } from '../context.js'
import { encode, VALUE_BYTES_MAX } from './bytes.js'
import { diffLines } from './line-diff.js'
import { layOut } from './value-text.js'

const PAGE_VERSIONS = 10

/** Returns a page of versions, newest first, each with its difference from the one before it. */
export async function listVersions({ client, request }: Context, key: Buffer, from?: number) {
  const kvs: KeyValue[] = []
  let isCompacted = false
  try {
    let at = from === undefined ? {} : { revision: from }
    while (kvs.length <= PAGE_VERSIONS && kvs.at(-1)?.version !== 1) {
      const kv = await client.kv.get(key, { ...request, ...at })
      if (kv === null) break
      kvs.push(kv)
      at = { revision: kv.modRevision - 1 }
    }
  } catch (error) {
    if (!hasCode(error, 'compacted')) throw error
    isCompacted = true
  }
  const revisions = kvs.map(({ modRevision }) => modRevision)
  const times = await client.maintenance.revisionTimes(revisions, request)
  const texts = kvs.map(({ value }) => layOut(encode(value, VALUE_BYTES_MAX)).shown)
  const versions = kvs.slice(0, PAGE_VERSIONS).map(({ version, modRevision, value }, i) => {
    const before = kvs[i + 1]?.value
    return {
      version,
      modRevision,
      atMs: times[i],
      bytes: value.length,
      isSame: before !== undefined && Buffer.compare(before, value) === 0,
      isCut: Math.max(value.length, before?.length ?? 0) > VALUE_BYTES_MAX,
      /** Undefined if the version before it has been compacted. */
      diff: before || version === 1 ? diffLines(texts[i + 1] ?? '', texts[i]!) : undefined,
    }
  })
  // The revision of an old version may be compacted, although the version can be read later on.
  const next = kvs.length > PAGE_VERSIONS ? revisions[PAGE_VERSIONS - 1]! - 1 : undefined
  return { versions, next, isCompacted }
}
