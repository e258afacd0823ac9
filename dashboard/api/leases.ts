/** Queries for leases, which have no past. */

import { ConclaveError } from '../../client/index.js'
import { describeValue, invalidArgument } from '../../client/internal.js'
import { hasCode } from '../../recipes/core/errors.js'
import type { Context } from './context.js'
import { encode } from './keys/bytes.js'
import type { Params } from './params.js'

const PAGE_LEASES = 25
const PAGE_KEYS = 100
/** Keys of each lease in the list. */
const PREVIEW_KEYS = 2

export const queries = {
  /** The cluster sends all ids at once. Only the leases of the page are read. */
  async leases(context: Context, params: Params) {
    const all = BigUint64Array.from(await context.client.lease.list(context.request)).sort()
    const after = params.has('after') ? readId(params, 'after') : -1n
    const rest = all.filter((id) => id > after)
    const ids = [...rest.subarray(0, PAGE_LEASES)]
    const leases = await Promise.all(ids.map((id) => readLease(context, id, 0, PREVIEW_KEYS)))
    return {
      items: leases.filter((lease) => lease !== undefined),
      count: all.length,
      next: rest.length > ids.length ? ids.at(-1)!.toString(16) : undefined,
    }
  },

  /** A lease, and its keys from the index `after`. */
  async lease(context: Context, params: Params) {
    const [id, first] = [readId(params, 'name'), params.findInteger('after') ?? 0]
    const lease = await readLease(context, id, first, PAGE_KEYS)
    if (lease === undefined)
      throw new ConclaveError(
        'not-found',
        `Lease ${id.toString(16)} does not exist. It may have expired or been revoked.`,
      )
    const end = first + PAGE_KEYS
    return { ...lease, next: end < (lease.keyCount ?? 0) ? end : undefined }
  },
}

function readId(params: Params, name: string): bigint {
  const text = params.text(name)
  if (/^[\da-f]{1,16}$/i.test(text)) return BigInt(`0x${text}`)
  throw invalidArgument(`A lease id has 1 to 16 hexadecimal digits, not ${describeValue(text)}.`)
}

/** Returns undefined if the lease does not exist. */
async function readLease({ client, request }: Context, id: bigint, first: number, limit: number) {
  const read = (keys: boolean) =>
    client.lease.timeToLive(BigInt.asIntN(64, id), { ...request, keys })
  let isDenied = false
  try {
    const { keys, ttlSeconds, grantedTtlSeconds } = await read(true).catch((error: unknown) => {
      if (!hasCode(error, 'permission-denied')) throw error
      isDenied = true
      return read(false)
    })
    const shown = keys.toSorted(Buffer.compare).slice(first, first + limit)
    return {
      id: id.toString(16),
      ttlSeconds,
      grantedTtlSeconds,
      keys: shown.map((key) => encode(key)),
      /** Undefined if the user may not read all of the keys. */
      keyCount: isDenied ? undefined : keys.length,
    }
  } catch (error) {
    if (!hasCode(error, 'lease-not-found')) throw error
    return undefined
  }
}
