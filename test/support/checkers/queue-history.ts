/**
 * Derives the history of each queue item from the events of the store: when it was created,
 * claimed, acknowledged, returned, and so on.
 */

import { EventType } from '../../../client/wire/generated/kv.js'
import type { ModelEvent } from '../model/model.js'

/** A change to a queue item. */
export interface ItemEvent {
  readonly revision: number
  readonly id: string
  readonly kind:
    | 'created'
    | 'requeued'
    | 'claimed'
    | 'acked'
    /** The consumer returned the item. */
    | 'returned'
    /** The claim was deleted, but the item was not returned. */
    | 'lost'
    /** The record was written without a change of the claim, for example to take an attempt back. */
    | 'rewritten'
    /** The item became a dead letter. */
    | 'dead'
    | 'vanished'
  /** Create revision of the claim, or 0 if there is none. */
  readonly token: number
  /** Number of attempts so far, including this one. */
  readonly attempts: number
  /** Whether the attempt may be repeated with the same number if its worker crashes. */
  readonly isRepeatable: boolean
  /** For a claim: earlier items that were skipped by the only consumer. */
  readonly passedOver: readonly string[]
}

interface Item {
  readonly id: string
  readonly createRevision: number
  priority: number
  place: number
  attempts: number
  /** How the current attempt runs, according to the record. */
  mode: string | undefined
  isDelayed: boolean
  /** Revision of the last change to the item or its claim. */
  changedAt: number
  /** Whether the last change made the item ready to be claimed. */
  isReady: boolean
  token: number
}

const KEY = /^live\/(item|claim|consumer)\/(.+)$|^(dead)\/(.+)$/

/** Replays a queue: all keys under `<name>/`. */
export function replayQueue(
  name: string,
  events: readonly ModelEvent[],
  attemptsMax: number,
): ItemEvent[] {
  const history = new QueueReplayer(attemptsMax)
  const prefix = `${name}/`
  const queueEvents = events.filter(({ kv }) => kv.key.startsWith(prefix))
  for (let from = 0; from < queueEvents.length; ) {
    const { revision } = queueEvents[from]!
    let to = from
    while (queueEvents[to]?.revision === revision) to++
    history.replayRevision(
      revision,
      queueEvents.slice(from, to).map((event) => toChange(event, prefix)),
    )
    from = to
  }
  return history.events
}

interface Change {
  readonly kind: string | undefined
  readonly id: string
  readonly isPut: boolean
  readonly text: string
  readonly lease: bigint
}

function toChange({ type, kv }: ModelEvent, prefix: string): Change {
  const [, live, liveId, dead, deadId] = KEY.exec(kv.key.slice(prefix.length)) ?? []
  const text = Buffer.from(kv.value ?? []).toString()
  const isPut = type === EventType.PUT
  return { kind: live ?? dead, id: liveId ?? deadId ?? '', isPut, text, lease: kv.lease }
}

class QueueReplayer {
  readonly events: ItemEvent[] = []
  readonly #attemptsMax: number
  readonly #items = new Map<string, Item>()
  readonly #consumers = new Set<string>()
  /** Revision since which there has been at most one consumer. */
  #aloneSince = 0
  #lastConsumer: string | undefined

  constructor(attemptsMax: number) {
    this.#attemptsMax = attemptsMax
  }

  replayRevision(revision: number, changes: readonly Change[]): void {
    const of = (kind: string, isPut: boolean) =>
      new Map(changes.filter((c) => c.kind === kind && c.isPut === isPut).map((c) => [c.id, c]))
    for (const id of of('consumer', true).keys()) {
      this.#consumers.add(id)
      // The new consumer's copy of the queue may still have the key of the one before it.
      if (id !== (this.#lastConsumer ?? id)) this.#aloneSince = revision
      this.#lastConsumer = id
    }
    // A consumer claims without waiting for its own key, whose write may be delayed or lost.
    const claimers = [...of('claim', true).values()].map(({ lease }) => lease.toString(16))
    const isNewClaimer = claimers.some((id) => id !== (this.#lastConsumer ?? id))
    if (this.#consumers.size > 1 || isNewClaimer) this.#aloneSince = revision
    for (const id of of('consumer', false).keys()) this.#consumers.delete(id)
    const parts = {
      itemPut: of('item', true),
      itemGone: of('item', false),
      claimPut: of('claim', true),
      claimGone: of('claim', false),
      deadPut: of('dead', true),
      deadGone: of('dead', false),
    }
    // Find skipped items before the changes of this transaction are applied to the queue.
    const claimed = [...parts.claimPut.keys()].map((id) => [
      id,
      this.#findPassedOver(id, parts.claimPut),
    ])
    const passedOver = new Map(claimed as [string, string[]][])
    const ids = new Set(changes.filter(({ kind }) => kind !== 'consumer').map(({ id }) => id))
    for (const id of ids) this.#replayItem(revision, id, parts, passedOver.get(id) ?? [])
  }

  #replayItem(
    revision: number,
    id: string,
    parts: Readonly<Record<string, ReadonlyMap<string, Change>>>,
    passedOver: readonly string[],
  ): void {
    const item = this.#items.get(id)
    const has = (part: string) => parts[part]!.has(id)
    const addEvent = (kind: ItemEvent['kind']) => {
      const { token = 0, attempts = 0, mode } = item ?? {}
      const isRepeatable =
        mode === 'prefetched' || (mode === 'shared' && attempts >= this.#attemptsMax)
      this.events.push({ revision, id, kind, token, attempts, isRepeatable, passedOver })
    }
    if (has('itemGone')) {
      if (has('deadPut')) addEvent('dead')
      else addEvent(has('claimGone') && item !== undefined && item.token > 0 ? 'acked' : 'vanished')
      this.#items.delete(id)
      return
    }
    if (has('itemPut') && item === undefined) {
      this.#items.set(id, readItem(id, revision, parts['itemPut']!.get(id)!.text))
      addEvent(has('deadGone') ? 'requeued' : 'created')
      return
    }
    if (item === undefined) return
    if (has('itemPut')) Object.assign(item, readRecord(parts['itemPut']!.get(id)!.text))
    item.changedAt = revision
    item.isReady = !has('claimPut') && has('itemPut') && !item.isDelayed
    if (has('claimPut')) {
      item.token = revision
      addEvent('claimed')
    } else if (has('claimGone')) {
      addEvent(has('itemPut') ? 'returned' : 'lost')
      item.token = 0
    } else if (has('itemPut')) addEvent('rewritten')
  }

  /**
   * Returns the items that the only consumer should have claimed before this one. A claim fails if
   * the item has changed since the consumer read it, so the consumer also knew every item that was
   * ready before this one's last change.
   */
  #findPassedOver(id: string, together: ReadonlyMap<string, Change>): string[] {
    const item = this.#items.get(id)
    if (item === undefined || this.#aloneSince >= item.changedAt) return []
    return [...this.#items.values()]
      .filter((one) => one.isReady && one.token === 0 && one.attempts < this.#attemptsMax)
      .filter((one) => one.changedAt <= item.changedAt && !together.has(one.id))
      .filter((one) => goesBefore(one, item))
      .map((one) => one.id)
  }
}

function goesBefore(a: Item, b: Item): boolean {
  const order = b.priority - a.priority || a.createRevision - b.createRevision || a.place - b.place
  return order < 0
}

function readItem(id: string, revision: number, text: string): Item {
  const read = readRecord(text)
  const isReady = !read.isDelayed
  return { id, createRevision: revision, changedAt: revision, isReady, token: 0, ...read }
}

function readRecord(text: string) {
  const record = JSON.parse(text) as {
    readonly priority: number
    readonly place: number
    readonly attempts: number
    readonly delayMs?: number
    readonly lastClaim?: { readonly mode: string }
  }
  const { priority, place, attempts, delayMs = 0, lastClaim } = record
  return { priority, place, attempts, mode: lastClaim?.mode, isDelayed: delayMs > 0 }
}
