/**
 * What etcd 3.4 does differently from etcd 3.7, our reference; one detail that etcd does not
 * define in any version; and two in which conclave follows the older versions.
 *
 * Each rule converts a response from etcd to the one that conclave must send, but only where
 * its reason applies. All other differences are reported. `docs/reference/divergence.md` names those that
 * programs may notice.
 */

import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { EventType, type Event as WatchEvent } from '../../client/wire/generated/kv.js'
import type {
  LeaseTimeToLiveResponse,
  PutRequest,
  RangeRequest,
  RangeResponse,
  StatusResponse,
  TxnRequest,
  TxnResponse,
  WatchResponse,
} from '../../client/wire/generated/rpc.js'
import type { Step } from './sequence.js'
import type { Answer, WatchHistory } from './side.js'
import type { ModelWatchHistory } from './side-model.js'

/** What a rule may need to know besides the step and its responses. */
export interface Situation {
  /** Status of etcd before the sequence. */
  readonly status: StatusResponse
  /** Whether the stream has a watcher that a compaction has canceled, but the client has not. */
  readonly hasCompactedWatcher: boolean
}

/** A rule for one difference between the two versions. */
export interface KnownDifference {
  readonly name: string
  /** What etcd 3.4 does, what etcd 3.7 does, and why. */
  readonly reason: string
  /** Whether the rule is needed only by chance, or once in thousands of sequences with etcd 3.4. */
  readonly isRare?: true
  /** Returns what etcd 3.7 would have sent, or undefined if the rule does not apply. */
  readonly toNewerAnswer?: (
    step: Step,
    etcd: Answer,
    model: Answer,
    situation: Situation,
  ) => Answer | undefined
  /** Does the same for the whole history of a watcher. */
  readonly toNewerHistory?: (
    etcd: WatchHistory,
    model: ModelWatchHistory,
  ) => WatchHistory | undefined
}

/** Every rule. */
export const knownDifferences: readonly KnownDifference[] = [
  {
    name: 'progress is reported whatever the state of the watchers',
    reason:
      'etcd 3.4 responds to every progress request at once. Since 3.4.25 and 3.5.8 it responds only ' +
      'if the stream has watchers, all of them are synced, and none waits for a future revision.',
    toNewerAnswer(step, etcd, model) {
      const applies = step.kind === 'watchProgress' && 'silent' in model && 'response' in etcd
      return applies ? model : undefined
    },
  },
  {
    name: 'a compacted watcher prevents progress reports',
    isRare: true,
    reason:
      'etcd 3.7 counts it as a watcher that is not synced, until the client cancels it too. ' +
      'conclave responds as if it did not exist.',
    toNewerAnswer(step, etcd, model, { status, hasCompactedWatcher }) {
      const isMissing = step.kind === 'watchProgress' && 'silent' in etcd && 'response' in model
      if (!isMissing || !hasCompactedWatcher) return undefined
      const { revision } = (model.response as WatchResponse).header!
      return { response: { ...model.response, header: { ...status.header, revision } } }
    },
  },
  {
    name: 'a transaction with several errors returns another one of them',
    reason:
      'etcd 3.4 first checks all puts in the chosen branch, and then all ranges. For each put, it ' +
      'checks the key that ignore_value or ignore_lease needs before the lease. etcd 3.7 checks ' +
      'the operations in order, and the lease of each put first.',
    toNewerAnswer(step, etcd, model) {
      if (step.kind !== 'txn' || !('text' in etcd) || !('text' in model)) return undefined
      const { keyNotFound, leaseNotFound, compacted, futureRev } = etcdErrors
      const puts = collectPuts(step.request)
      const isPossible =
        (etcd.text === keyNotFound.text &&
          puts.some(({ ignoreValue, ignoreLease }) => ignoreValue || ignoreLease)) ||
        (etcd.text === leaseNotFound.text && puts.some(({ lease }) => lease !== 0n))
      const others = [keyNotFound, leaseNotFound, compacted, futureRev].map(({ text }) => text)
      const isOther = model.text !== etcd.text && others.includes(model.text)
      return isPossible && isOther ? model : undefined
    },
  },
  {
    name: 'the keys of a lease come in any order',
    isRare: true,
    reason: 'Every etcd keeps them in a Go map, which has no order. Ours are sorted.',
    toNewerAnswer(step, etcd) {
      if (step.kind !== 'leaseTimeToLive' || !('response' in etcd)) return undefined
      const response = etcd.response as LeaseTimeToLiveResponse
      const keys = [...response.keys].sort(Buffer.compare)
      if (keys.every((key, i) => key === response.keys[i])) return undefined
      return { response: { ...response, keys } }
    },
  },
  {
    name: 'a range with keys_only has no leases',
    isRare: true,
    reason: 'etcd 3.7 omits them. Older versions include them, and so does conclave.',
    toNewerAnswer(step, etcd, model, { status }) {
      if (/^3\.[0-6]\./.test(status.version)) return undefined
      if (!('response' in etcd) || !('response' in model)) return undefined
      let response: object = etcd.response
      if (step.kind === 'range')
        response = withLeases(
          step.request,
          response as RangeResponse,
          model.response as RangeResponse,
        )
      else if (step.kind === 'txn')
        response = withTxnLeases(
          step.request,
          response as TxnResponse,
          model.response as TxnResponse,
        )
      return response === etcd.response ? undefined : { response }
    },
  },
  {
    name: 'changes that a compaction removes may still be sent for a moment',
    isRare: true,
    reason:
      'A transaction may put a key and delete it. After a compaction at its revision, only the ' +
      'deletion is left, but etcd still reads both until its next commit, up to 100 ms later.',
    toNewerHistory(etcd, model) {
      const events = etcd.events.filter(
        (event) => !model.superseded.some(createEventMatcher(event)),
      )
      return events.length < etcd.events.length ? { ...etcd, events } : undefined
    },
  },
  {
    name: 'a deletion at the compacted revision is missing',
    reason:
      'A compaction in etcd 3.4 also removes a deletion at exactly the compacted revision, so a ' +
      'watch from that revision does not get it. Since 3.5.16, the deletion is kept.',
    toNewerHistory(etcd, model) {
      const missing = findForgettableEvents(model).filter(
        (event) => !etcd.events.some(createEventMatcher(event)),
      )
      if (missing.length === 0) return undefined
      const { compactRevision } = model
      const ofThen = model.events.filter((event) => {
        const isThen = event.kv!.modRevision === compactRevision
        return isThen && (missing.includes(event) || etcd.events.some(createEventMatcher(event)))
      })
      const others = etcd.events.filter((event) => !ofThen.some(createEventMatcher(event)))
      return { ...etcd, events: [...ofThen, ...others] }
    },
  },
]

/** Returns how many events etcd 3.4 may omit for this watcher. */
export function countForgettableEvents(model: ModelWatchHistory): number {
  return findForgettableEvents(model).length
}

/** Adds the model's leases to a `keys_only` range that has none. Otherwise returns `etcd`. */
function withLeases(
  request: RangeRequest,
  etcd: RangeResponse,
  model: RangeResponse,
): RangeResponse {
  const hasLeases = ({ kvs }: RangeResponse) => kvs.some(({ lease }) => lease !== 0n)
  if (!request.keysOnly || hasLeases(etcd) || !hasLeases(model)) return etcd
  return { ...etcd, kvs: etcd.kvs.map((kv, i) => ({ ...kv, lease: model.kvs[i]?.lease ?? 0n })) }
}

/** Like {@link withLeases}, for each range in a transaction. */
function withTxnLeases(request: TxnRequest, etcd: TxnResponse, model: TxnResponse): TxnResponse {
  let hasChanged = false
  const responses = etcd.responses.map((op, i) => {
    const { requestRange, requestTxn } = (etcd.succeeded ? request.success : request.failure)[i]!
    const expected = model.responses[i]
    let { responseRange, responseTxn } = op
    if (requestRange && responseRange && expected?.responseRange)
      responseRange = withLeases(requestRange, responseRange, expected.responseRange)
    if (requestTxn && responseTxn && expected?.responseTxn)
      responseTxn = withTxnLeases(requestTxn, responseTxn, expected.responseTxn)
    hasChanged ||= responseRange !== op.responseRange || responseTxn !== op.responseTxn
    return { ...op, responseRange, responseTxn }
  })
  return hasChanged ? { ...etcd, responses } : etcd
}

function collectPuts({ success, failure }: TxnRequest): PutRequest[] {
  return [...success, ...failure].flatMap(({ requestPut, requestTxn }) => {
    if (requestTxn) return collectPuts(requestTxn)
    return requestPut ? [requestPut] : []
  })
}

function findForgettableEvents({
  start,
  compactRevision,
  events,
}: ModelWatchHistory): WatchEvent[] {
  if (start !== compactRevision) return []
  return events.filter(({ type, kv }) => {
    return type === EventType.DELETE && kv!.modRevision === compactRevision
  })
}

function createEventMatcher(event: WatchEvent): (other: WatchEvent) => boolean {
  return ({ type, kv }) =>
    type === event.type &&
    kv!.modRevision === event.kv!.modRevision &&
    Buffer.compare(kv!.key, event.kv!.key) === 0
}
