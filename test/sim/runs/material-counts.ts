/** Counts what the checkers of a run had to check. A checker without input proves nothing. */

import type { BatchResponse } from '../../../server/state/applied.js'
import type { CommittedEntry } from '../../checkers/committed.js'
import type { HeldRecipe } from '../../checkers/lock-record.js'
import type { Operation } from '../../checkers/operation.js'
import type { PipelineResult } from '../../checkers/pipeline-rules.js'
import type { StateReplacement } from '../../checkers/safe-halt.js'
import type { Material } from '../../support/workloads/material.js'

/** All kinds that are counted. */
export const MATERIAL_KINDS = [
  'operations answered',
  'reads',
  'writes',
  'compactions',
  'watch traces',
  'watch events',
  'client watches',
  'client watch events',
  'lease grants',
  'lease keep-alives',
  'lease revocations',
  'hang-up revocations',
  'mutex grants',
  'fenced writes accepted',
  'read-write lock grants',
  'semaphore grants',
  'election wins',
  'proclamations',
  'leader observations',
  'items enqueued',
  'items delivered',
  'items acknowledged',
  'items cancelled',
  'items upserted',
  'item results',
  'dispatcher terms',
  'cron runs',
  'slow callbacks',
  'callbacks that ignored an abort',
  'rate limiters used',
  'names checked for leftover keys',
  'handler calls checked for attempts',
  'accesses by users',
  'calls denied',
  'TLS handshakes',
  'defragmentations',
  // Sessions of the pipeline, not those of the recipes.
  'sessions',
  'session writes',
  'session writes answered',
  'session reads',
  'session batches',
  'session calls skipped',
  'batches of ended sessions',
  'session checks against the log',
  'snapshots during sessions',
  'membership changes during sessions',
] as const

/** A kind of input. */
export type MaterialKind = (typeof MATERIAL_KINDS)[number]

/** Counts by kind. Missing kinds are 0. */
export type MaterialCounts = Readonly<Partial<Record<MaterialKind, number>>>

/** Counts what clients recorded. Requests count only if they were successful. */
export function countMaterial(
  operations: readonly Operation[],
  material: Material,
): MaterialCounts {
  const { watchTraces, clientWatches, leases, locks, queues, applications } = material
  const answered = operations.filter(({ answer }) => answer?.kind === 'ok')
  const calls = (...kinds: Operation['call']['kind'][]) =>
    answered.filter(({ call }) => kinds.includes(call.kind)).length
  const leaseCalls = (kind: (typeof leases)[number]['kind']) =>
    leases.filter((record) => record.kind === kind && record.answer?.kind === 'ok').length
  const grants = (recipe: HeldRecipe) =>
    locks.grants.filter((grant) => grant.recipe === recipe).length
  return {
    'operations answered': answered.length,
    reads: calls('range'),
    writes: calls('put', 'deleteRange', 'txn'),
    compactions: calls('compaction'),
    'accesses by users': material.accesses.length,
    'calls denied': operations.filter(
      ({ answer }) =>
        answer?.kind === 'failed' && ['permissionDenied', 'authFailed'].includes(answer.reason),
    ).length,
    'watch traces': watchTraces.length,
    'watch events': sum(watchTraces, ({ responses }) =>
      sum(responses, ({ events }) => events.length),
    ),
    'client watches': clientWatches.length,
    'client watch events': sum(clientWatches, ({ batches }) =>
      sum(batches, ({ events }) => events.length),
    ),
    'lease grants': leaseCalls('grant'),
    'lease keep-alives': leaseCalls('keepAlive'),
    'lease revocations': leaseCalls('revoke'),
    'mutex grants': grants('mutex'),
    'fenced writes accepted': locks.writes.filter(({ accepted }) => accepted).length,
    'read-write lock grants': grants('rwlock'),
    'semaphore grants': grants('semaphore'),
    'election wins': grants('election'),
    proclamations: locks.proclamations.filter(({ outcome }) => outcome === 'done').length,
    'leader observations': sum(locks.observations, ({ sightings }) => sightings.length),
    'items enqueued': queues.enqueues.filter(({ outcome }) => outcome === 'done').length,
    'items delivered': queues.deliveries.length,
    'items acknowledged': queues.deliveries.filter(({ ack }) => ack === 'done').length,
    'items cancelled': queues.cancels.filter(({ isCancelled }) => isCancelled).length,
    'items upserted': queues.upserts.filter(({ isDone }) => isDone).length,
    'item results': queues.results.length,
    'cron runs': material.cronCalls.length,
    'slow callbacks': material.handOvers.callbacks.length,
    'callbacks that ignored an abort': material.handOvers.callbacks.filter(
      ({ abortedMs, endedMs }) => endedMs > abortedMs,
    ).length,
    'rate limiters used': applications.permits.size,
    'names checked for leftover keys': applications.finishedNames.length,
    'handler calls checked for attempts': applications.hadTrouble
      ? 0
      : applications.handlerCalls.length,
  }
}

/** The input of the checkers for pipeline sessions. */
export interface SessionMaterial {
  readonly committed: readonly CommittedEntry[]
  readonly turns: readonly StateReplacement[]
  /** Number of times that a member's sessions were compared with the log. */
  readonly sessionChecks: number
}

/** Counts the input of the session checkers. */
export function countSessionMaterial(
  { committed, turns, sessionChecks }: SessionMaterial,
  pipeline?: PipelineResult,
): MaterialCounts {
  const batches = committed.filter(({ command }) => command?.pipeline)
  const [firstMs, lastMs] = [batches[0]?.atMs ?? 0, batches.at(-1)?.atMs ?? 0]
  const among = (atMs: number) => atMs > firstMs && atMs < lastMs
  const installed = turns.filter(({ kind, atMs }) => kind === 'installed' && among(atMs))
  const changes = committed.filter(({ change, atMs }) => change?.steps.length && among(atMs))
  return {
    sessions: pipeline?.sessions ?? 0,
    'session writes': pipeline?.writes ?? 0,
    'session writes answered': pipeline?.answered ?? 0,
    'session reads': pipeline?.reads ?? 0,
    'session batches': batches.length,
    'session calls skipped': sum(batches, ({ command, result }) => {
      if (!result?.ok) return 0
      return command!.pipeline!.calls.length - (result.response as BatchResponse).answers.length
    }),
    'batches of ended sessions': batches.filter(({ result }) => result?.ok === false).length,
    'session checks against the log': sessionChecks,
    'snapshots during sessions': installed.length,
    'membership changes during sessions': changes.length,
  }
}

function sum<T>(list: readonly T[], of: (one: T) => number): number {
  return list.reduce((all, one) => all + of(one), 0)
}
