/** Work that a process has lost, and the words for its cause and its remedy. */

/** What each kind of work is called, in front of its name. */
export const LOSS_NOUNS = {
  lock: 'the lock',
  permit: 'a permit of',
  leader: 'the leadership of',
  shard: 'a shard of',
  tick: 'a tick of',
  item: 'an item of',
  once: 'the run of',
  message: 'a message of',
} as const

/** Work that others may take over although its holder has not finished it. */
export interface Loss {
  readonly kind: keyof typeof LOSS_NOUNS
  /** The full name of the recipe. For a tick, the path of the cron group. */
  readonly name: string
  /** The id of an item, the job of a tick, or the name of a shard. */
  readonly id?: string | undefined
  /** The owner of the session. */
  readonly owner: string
  readonly cause: keyof typeof LOSS_CAUSES
  /** How long the loop was blocked, the cluster was silent or the callback was awaited, in milliseconds. */
  readonly durationMs: number
  /** Whether the recipe has no coordinator, and so other options. */
  readonly isStandalone?: boolean
}

/** Why a session, or a key on it, was lost. */
export interface LossFinding extends Pick<Loss, 'durationMs'> {
  readonly cause: Exclude<Loss['cause'], 'closing' | 'timeout' | 'replaced'>
}

/** Why work was lost and what helps, in sentences. */
export interface LossExplanation {
  readonly reason: string
  readonly remedy: string
}

/** Ends each message about work that has outlasted a `close()`, whoever has called that. */
export const OWN_CLOSE_ADVICE =
  'A callback or listener must not await its own close(), which waits for it.'

/** Explains each cause, given its duration as text and the kind of work. */
export const LOSS_CAUSES = {
  blocked: (span) => ({
    reason: `The event loop was blocked for ${span}, or the process was paused.`,
    remedy:
      'Raise blockedMsMax above that, or move the blocking code to a worker thread. Against pauses, use a longer TTL.',
  }),
  silent: (span, kind) => ({
    reason: `The cluster did not respond for ${span}.`,
    remedy: ['item', 'tick', 'once'].includes(kind)
      ? 'If the cluster was down, raise the outageMsMax of a Coordinator. If only this process was cut off, raise ttlSeconds.'
      : 'Check the cluster and the network. To outlast such an outage, raise ttlSeconds.',
  }),
  paused: (span) => ({
    reason: `The event loop did not run for ${span}, and no thread could renew the lease: the whole process was paused, or the runtime allows no threads.`,
    remedy: 'To outlast that, raise ttlSeconds.',
  }),
  'cut-off': (span) => ({
    reason: `The cluster did not respond to this process for ${span}, and let its lease expire.`,
    remedy: 'Check the network. To outlast that, raise ttlSeconds.',
  }),
  unanswered: (span) => ({
    reason: `Its callback had ended, but closing stopped waiting for the cluster to confirm that, ${span} after the last renewal.`,
    remedy: 'The work may run again. Check the cluster and the network, or raise closeTimeoutMs.',
  }),
  removed: () => ({
    reason: 'Its key was deleted, or its lease was revoked.',
    remedy: 'Unless that was intended, find the program or operator that did it.',
  }),
  'store-reset': () => ({
    reason: 'The store was replaced or restored from a backup.',
    remedy: 'Unless that was intended, check the data directories of the members.',
  }),
  refused: () => ({
    reason: 'The cluster refused to renew its lease.',
    remedy: 'Check the credentials and the permissions of the user.',
  }),
  disconnected: () => ({
    reason: 'The connection to which its lease was bound has ended.',
    remedy: "To outlast a broken connection, set releaseOn to 'exit' or 'expiry'.",
  }),
  closing: (span, kind, isStandalone) => ({
    reason: `Its callback was still running ${span} after its signal had aborted, and closing could wait no longer.`,
    remedy: `Make it return when its signal aborts, or raise ${nameCloseLimit(kind, isStandalone)}. ${OWN_CLOSE_ADVICE}`,
  }),
  timeout: (span) => ({
    reason: `Its handler exceeded its time limit, and was still running after ${span}.`,
    remedy: 'Make it return when its signal aborts, or raise handlerTimeoutMs.',
  }),
  replaced: (span) => ({
    reason: `A later run cancelled it, and its handler was still running after ${span}.`,
    remedy: 'Make it return when its signal aborts, or choose another overlap.',
  }),
} satisfies Record<string, (span: string, kind: string, isStandalone?: boolean) => LossExplanation>

function nameCloseLimit(kind: string, isStandalone = false): string {
  if (kind !== 'leader') return isStandalone ? 'drainMs' : 'closeTimeoutMs'
  return isStandalone ? 'stopTimeoutMs' : 'stopTimeoutMs if it is set, and closeTimeoutMs'
}

/** Returns why the work was lost, and which option helps. */
export function explainLoss({ cause, durationMs, kind, isStandalone }: Loss): LossExplanation {
  return LOSS_CAUSES[cause](formatSeconds(durationMs), kind, isStandalone)
}

/** Formats milliseconds as in `12.3 s`. */
export function formatSeconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`
}
