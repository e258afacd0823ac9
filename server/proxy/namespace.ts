/** Translations for `--namespace`: the prefix is added to requests and removed from responses. */

import { ConclaveError } from '../../client/errors.js'
import { RENAMINGS, stripRange } from '../../client/namespace/calls.js'
import { KeyPrefix } from '../../client/namespace/keys.js'
import type { LeaderKey, LeaderResponse } from '../../client/wire/generated/election.js'
import type { Method } from '../../client/wire/method.js'
import { Election, KV, Lock, Watch } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { Translation } from './forward.js'

/** Returns a translation for each method whose messages have keys, except for permissions. */
export function createNamespaceTranslations(namespace: string): Map<unknown, Translation> {
  const prefix = new KeyPrefix(namespace)
  const translations = new Map<unknown, Translation>()
  const add = <Request, Response>(
    method: Method<Request, Response>,
    request: (request: Request) => unknown,
    response: (response: Response) => void = () => {},
  ) => translations.set(method, { request: withEtcdError(request), response })
  const prefixName = (request: { name: Uint8Array }) => ({
    ...request,
    name: prefix.addPrefix(request.name),
  })
  const prefixLeader = ({ leader, ...rest }: { leader?: LeaderKey | undefined }) => ({
    ...rest,
    leader: leader && prefixName(prefix.prefixKey(leader)),
  })
  const stripLeader = ({ kv }: LeaderResponse) => prefix.stripKeyValue(kv)

  for (const [method, { request, response }] of RENAMINGS)
    add(
      method as Method<never, never>,
      (one) => request(one, prefix),
      (one) => response(one, prefix),
    )
  add(
    KV.rangeStream,
    (request) => prefix.prefixRange(request),
    ({ rangeResponse }) => rangeResponse && stripRange(rangeResponse, prefix),
  )
  add(
    Watch.watch,
    ({ createRequest, ...rest }) => {
      // Watches treat an empty key as the smallest key.
      if (createRequest?.key.length === 0) createRequest.key = Uint8Array.of(0)
      return { ...rest, createRequest: createRequest && prefix.prefixRange(createRequest) }
    },
    ({ events }) => {
      for (const { kv, prevKv } of events) {
        prefix.stripKeyValue(kv)
        prefix.stripKeyValue(prevKv)
      }
    },
  )
  add(Lock.lock, prefixName, (response) => {
    response.key = prefix.removePrefix(response.key)
  })
  add(Lock.unlock, (request) => prefix.prefixKey(request))
  add(Election.campaign, prefixName, ({ leader }) => {
    if (leader === undefined) return
    leader.name = prefix.removePrefix(leader.name)
    leader.key = prefix.removePrefix(leader.key)
  })
  add(Election.proclaim, prefixLeader)
  add(Election.resign, prefixLeader)
  add(Election.leader, prefixName, stripLeader)
  add(Election.observe, prefixName, stripLeader)
  return translations
}

/** Replaces the client's error for a request without a key. */
function withEtcdError<Request>(translate: (request: Request) => unknown) {
  return (request: Request) => {
    try {
      return translate(request)
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      throw new RpcError(Status.INVALID_ARGUMENT, 'etcdserver: key is not provided')
    }
  }
}
