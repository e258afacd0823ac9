/** Lists keys, leases, members, users, roles and recipes for completion. Never writes or prompts. */

import { isUtf8 } from 'node:buffer'
import type { Client } from '../../client/index.js'
import { prefixEnd } from '../../client/kv/range.js'
import { Auth, Cluster, KV, Lease } from '../../client/wire/methods.js'
import { createClient } from '../core/connection/create-client.js'
import { findEndpoints } from '../core/connection/find-endpoints.js'
import type { GlobalOptions } from '../core/flags/global-options.js'
import { formatLeaseId } from '../core/output/output.js'
import { parseKeyRange } from '../etcd/commands/key-range.js'
import type { LiveKind } from './value-kinds.js'

/** Keys per request, and the number of candidates from which on the list is only a sample. */
const PAGE_KEYS = 200

/**
 * Lists values within `options.commandTimeout` in total. Tries each endpoint once.
 *
 * @param recipePrefix `--prefix` of a command for recipes.
 * @throws {CliError | ConclaveError}
 */
export async function listLiveValues(
  kind: LiveKind,
  prefix: string,
  options: GlobalOptions,
  recipePrefix?: string,
): Promise<string[]> {
  const signal = AbortSignal.timeout(Math.ceil(options.commandTimeout))
  const endpoints = await findEndpoints(options, signal)
  await using client = createClient(options, endpoints, {
    retry: { attemptsMax: endpoints.length },
    requireLeader: false,
  })
  const read = { intent: 'read', signal } as const
  switch (kind) {
    case 'key':
      return await listKeys(client, prefix, signal)
    case 'lease':
      return (await client.rpc(Lease.leaseLeases, {}, read)).leases.map(({ ID }) =>
        formatLeaseId(ID),
      )
    case 'member':
      return (await client.rpc(Cluster.memberList, {}, read)).members.map(({ ID }) =>
        ID.toString(16),
      )
    case 'user':
      return (await client.rpc(Auth.userList, {}, read)).users
    case 'role':
      return (await client.rpc(Auth.roleList, {}, read)).roles
    default: {
      const { listRecipeNames } = await import('../recipes/inspect/live-names.js')
      return await listRecipeNames(client, kind, { prefix: recipePrefix, typed: prefix, signal })
    }
  }
}

/** Lists the keys with a prefix up to their next `/`, like the entries of a directory. */
async function listKeys(client: Client, prefix: string, signal: AbortSignal): Promise<string[]> {
  const request = {
    ...parseKeyRange([prefix], { prefix: true }),
    keysOnly: true,
    serializable: true,
    limit: PAGE_KEYS,
  }
  const prefixBytes = Buffer.byteLength(prefix)
  const names: Buffer[] = []
  for (;;) {
    const { kvs, more } = await client.rpc(KV.range, request, { intent: 'read', signal })
    for (const { key } of kvs) {
      const bytes = Buffer.from(key)
      const name = bytes.subarray(0, bytes.indexOf('/', prefixBytes) + 1 || undefined)
      if (!names.at(-1)?.equals(name)) names.push(name)
    }
    const next = more ? findNextStart(names, prefixBytes) : undefined
    if (next === undefined) return names.filter((name) => isUtf8(name)).map(String)
    request.key = next
    if (names.length >= PAGE_KEYS) request.limit = 1
  }
}

function findNextStart(names: readonly Buffer[], prefixBytes: number): Uint8Array | undefined {
  const last = names.at(-1)!
  if (names.length < PAGE_KEYS)
    return last.includes('/', prefixBytes) ? prefixEnd(last) : Buffer.concat([last, Buffer.of(0)])
  // The shell inserts the common prefix of the sample, so the sample needs a key that shortens it.
  const commonBytes = last.findIndex((byte, i) => byte !== names[0]![i])
  return commonBytes > prefixBytes ? prefixEnd(last.subarray(0, commonBytes)) : undefined
}
