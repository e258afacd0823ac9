/** Queries and actions for keys. Every change is a compare-and-swap. */

import { ConclaveError, compare, op } from '../../client/index.js'
import { invalidArgument } from '../../client/internal.js'
import { Reader } from '../../recipes/inspect/reader.js'
import { type Context, findPageRevision } from './context.js'
import { describeKey, encode, readBytes, readKey, VALUE_BYTES_MAX } from './keys/bytes.js'
import { listVersions } from './keys/history.js'
import { listAncestors, listFolder, listPrefixed, searchSlice } from './keys/listing.js'
import { layOut } from './keys/value-text.js'
import type { Params } from './params.js'

/** Creates the query for a list of the keys that the parameter `name` selects. */
function toListQuery<T>(list: (reader: Reader, key: Buffer, start: Buffer) => T, name: string) {
  return ({ client, prefix, read }: Context, params: Params) =>
    list(new Reader(client, prefix, read), readKey(params, name), readBytes(params, 'after', true))
}

export const queries = {
  keyFolder: toListQuery(listFolder, 'folder'),
  keysWithPrefix: toListQuery(listPrefixed, 'search'),
  keysContaining: toListQuery(searchSlice, 'search'),

  /** A key. `found` is absent if it does not exist. */
  async key({ client, read, request }: Context, params: Params) {
    const key = readKey(params)
    const trail = listAncestors(key)
    const kv = await client.kv.get(key, read)
    if (kv === null) return { trail, found: undefined }
    const { version, createRevision, modRevision, lease } = kv
    const times = await client.maintenance.revisionTimes([createRevision, modRevision], request)
    const value = encode(kv.value, VALUE_BYTES_MAX)
    const ages = { createdMs: times[0], modifiedMs: times[1] }
    const content = { value, bytes: kv.value.length, ...layOut(value) }
    return { trail, found: { version, createRevision, modRevision, lease, ...ages, ...content } }
  },

  keyVersions: (context: Context, params: Params) =>
    listVersions(context, readKey(params), findPageRevision(context, params)),
}

export const actions = {
  async createKey({ client, request }: Context, params: Params) {
    const key = readKey(params)
    const { succeeded } = await client.kv.create(key, readValue(params), request)
    if (succeeded) return `Created ${describeKey(key)}.`
    throw new ConclaveError(
      'conflict',
      `Nothing was saved: ${describeKey(key)} already exists. Choose another name, or edit that key.`,
    )
  },

  /** The key keeps its lease. */
  async editKey({ client, request }: Context, params: Params) {
    const [key, modRevision] = [readKey(params), params.integer('modRevision')]
    const value = readValue(params)
    const current = await client.kv.get(key, request)
    if (current?.modRevision === modRevision) {
      if (current.value.length > VALUE_BYTES_MAX)
        throw invalidArgument(
          `Nothing was saved: ${describeKey(key)} has more than ${VALUE_BYTES_MAX} bytes, so the page shows only its start. Use conclave put.`,
        )
      const { succeeded } = await client.kv.replace(key, value, modRevision, request)
      if (succeeded) return `Saved ${describeKey(key)}.`
    }
    throw new ConclaveError(
      'conflict',
      `Nothing was saved: ${describeKey(key)} was ${current ? 'changed' : 'deleted'} after revision ${modRevision}. Your draft is still here. Copy it, then cancel to see the current state.`,
    )
  },

  async deleteKey({ client, request }: Context, params: Params) {
    const [key, modRevision] = [readKey(params), params.integer('modRevision')]
    const { succeeded } = await client
      .txn()
      .if(compare(key).modRevision('=', modRevision))
      .then(op.delete(key))
      .commit(request)
    if (succeeded) return `Deleted ${describeKey(key)}.`
    throw new ConclaveError(
      'conflict',
      `Nothing was deleted: ${describeKey(key)} was changed or deleted after revision ${modRevision}. Cancel to see the current state.`,
    )
  },
}

function readValue(params: Params): Buffer {
  if (!params.has('value')) throw invalidArgument('The parameter value is missing.')
  return readBytes(params, 'value', params.flag('isValueHex'))
}
