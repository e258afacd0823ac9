/** Reads and forgets what Coordinators have stored about their services. */

import { ConclaveError, compare, op } from '../../client/index.js'
import {
  type InstanceRecord,
  parseInstanceRecord,
  ServiceKeys,
} from '../coordinator/service-record.js'
import { passesFilter, take } from './catalog.js'
import { type Reader, toBatches } from './reader.js'
import { searchServices } from './service-search.js'

/** Upper bound on the keys of one service that one read returns. */
export const PAGE_KEYS = 10_000
/** Upper bound on the addresses that one transaction forgets. etcd allows 128 operations. */
const FORGOTTEN_MAX = 100

/** A running instance that is not in the registry. */
export interface Worker extends InstanceRecord {
  readonly service: string
  readonly id: string
}

/** A service that has been recorded, and not forgotten. */
export interface KnownService {
  readonly name: string
  readonly workers: readonly Worker[]
  /** The names under which it has registered, and under which no instance is registered now. */
  readonly unserved: readonly string[]
  /** Set if it has no instance: how the last one ended. */
  readonly ended: 'closed' | 'died' | undefined
}

/** Yields the names of the known services, in the order of their keys. */
export function searchKnownNames(reader: Reader, after?: string): AsyncGenerator<string> {
  return searchServices(reader, (scope) => new ServiceKeys(scope).folder, after)
}

/** Like {@link searchKnownNames}, for those with a running instance. */
export function searchRunningNames(reader: Reader, after?: string): AsyncGenerator<string> {
  return searchServices(reader, (scope) => new ServiceKeys(scope).instances, after)
}

/** Returns the known services among these names. Leaves out those that the user may not read. */
export async function readKnownServices(
  reader: Reader,
  names: readonly string[],
): Promise<KnownService[]> {
  const folders = names.map((name) => toKeys(reader, name).folder)
  const found = await reader.readFolders(folders, PAGE_KEYS)
  const stored = names.flatMap((name, i) => {
    const [keys, kvs] = [toKeys(reader, name), found[i]!]
    if (kvs.length === 0) return []
    const list = (folder: string) =>
      kvs
        .filter((kv) => kv.keyString.startsWith(folder))
        .map((kv) => ({ id: kv.keyString.slice(folder.length), kv }))
    const addresses = list(keys.addresses).map(({ id }) => id)
    const isClosed = kvs.some((kv) => kv.keyString === keys.closed && kv.text() === 'true')
    return [{ name, addresses, isClosed, instances: list(keys.instances) }]
  })
  // An address is stored after its registration, so this order of reads finds no false gap.
  const registered = await readRegistered(
    reader,
    stored.flatMap(({ name, addresses }) => [name, ...addresses]),
  )
  if (registered === undefined) return []
  return stored.map(({ name, addresses, isClosed, instances }) => {
    const ids = new Set([name, ...addresses].flatMap((one) => registered.get(one)!))
    const isRunning = instances.length > 0 || registered.get(name)!.length > 0
    return {
      name,
      workers: instances
        .filter(({ id }) => !ids.has(id))
        .map(({ id, kv }) => ({ service: name, id, ...parseInstanceRecord(kv) })),
      unserved: addresses.filter((one) => registered.get(one)!.length === 0),
      ended: isRunning ? undefined : isClosed ? 'closed' : 'died',
    }
  })
}

/**
 * Lists the workers of one service, or of all.
 *
 * @param filter text that the service or the id must contain, in any case.
 */
export async function listWorkers(
  reader: Reader,
  service: string | undefined,
  filter: string | undefined,
): Promise<Worker[]> {
  const names = service === undefined ? await take(searchRunningNames(reader)) : [service]
  return (await readKnownServices(reader, names))
    .flatMap(({ workers }) => workers)
    .filter((one) => passesFilter({ filter }, one.service, one.id))
}

/** Implements `Inspector.forgetService`. */
export async function forgetService(reader: Reader, name: string): Promise<void> {
  const { client, request } = reader
  const keys = toKeys(reader, name)
  // Unlike the reader, this fails for a user who may not read the keys.
  const { revision } = await client.kv.getAll(
    { prefix: keys.folder },
    { ...request, countOnly: true },
  )
  const [known] = await readKnownServices(reader, [name])
  if (known === undefined)
    throw new ConclaveError(
      'not-found',
      `Found no record of a service '${name}'. Check the name, and the prefix '${reader.prefix}'.`,
    )
  const deletions = known.ended
    ? [op.delete({ prefix: keys.folder })]
    : known.unserved.map((one) => op.delete(keys.addresses + one))
  const isUnchanged = compare({ prefix: keys.folder }).modRevision('<', revision + 1)
  let isForgotten = false
  for (const batch of toBatches(deletions, FORGOTTEN_MAX)) {
    const txn = client.txn().if(isUnchanged)
    isForgotten = (await txn.then(...batch).commit(request)).succeeded
    if (!isForgotten) break
  }
  if (!isForgotten)
    throw new ConclaveError(
      'failed-precondition',
      `The service '${name}' has running instances. Stop them first. One that has died counts until its lease expires.`,
    )
}

function toKeys({ coordinatorKeys }: Reader, name: string): ServiceKeys {
  return new ServiceKeys(`${coordinatorKeys.once}/${name}`)
}

/** Returns the ids that are registered under each name. Undefined if the user may not read them. */
async function readRegistered(reader: Reader, all: readonly string[]) {
  const names = [...new Set(all)]
  const folders = names.map((name) => `${reader.coordinatorKeys.services}/${name}/`)
  const refusals = reader.refusals
  const found = await reader.listFolders(folders, PAGE_KEYS)
  if (reader.refusals > refusals) return undefined
  const toIds = (i: number) => found[i]!.map((kv) => kv.keyString.slice(folders[i]!.length))
  return new Map(names.map((name, i) => [name, toIds(i)]))
}
