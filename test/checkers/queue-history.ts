/**
 * Derives the history of each queue item from the events of the store: when it was created,
 * claimed, acknowledged, returned, and so on. It shares no code with the queue.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { QueueLimits } from '../../recipes/queue/store/limits.js'
import type { ItemRecord } from '../../recipes/queue/store/records.js'
import type { ModelEvent } from '../support/model/model.js'

/** An item at one revision. */
interface ItemState {
  readonly id: string
  /** Its key, without the name of the queue. */
  key: string
  record: ItemRecord
  /** As it is stored. */
  readonly value: string | undefined
  /** Revision of the claim, or 0 if there is none. */
  token: number
  /** Whether the last claim found the item cancelled or without attempts, and so may only end it. */
  isEnding: boolean
  /** Whether it has been marked as cancelled since it got its value. */
  isCancelled: boolean
  readonly createRevision: number
  /** Revision of the last write. */
  changedAt: number
}

/** A change to a queue item, and the item after it. If a claim has ended, `token` still names it. */
export interface ItemEvent extends Readonly<ItemState> {
  readonly revision: number
  readonly kind:
    | 'created'
    | 'requeued'
    | 'claimed'
    /** It was claimed after it had ended, during another claim, or by a worker without a key. */
    | 'misclaimed'
    | 'acked'
    /** It went back to the queue during a claim. */
    | 'returned'
    /** The key of its worker was deleted. */
    | 'lost'
    /** It was written or moved without a change of the claim. */
    | 'rewritten'
    /** It became a dead letter. */
    | 'dead'
    /** Its dead letter was deleted. */
    | 'purged'
    /** It was deleted without a claim, or after it was marked as cancelled. */
    | 'removed'
  /** Whether the attempt may be repeated with the same number if its worker crashes. */
  readonly isRepeatable: boolean
  /** Whether this change has given an item or a dead letter another value. */
  readonly isOverwrite: boolean
  /** Whether the queue is paused. */
  readonly isPaused: boolean
  /** For a claim: earlier items that were skipped by the only consumer. */
  readonly passedOver: readonly string[]
  /** The stored limits. `rate` is the same object for as long as it is unchanged. */
  readonly limits: QueueLimits
}

/** Replays a queue: all keys under `<name>/`. */
export function replayQueue(
  name: string,
  events: readonly ModelEvent[],
  attemptsMax: number,
): ItemEvent[] {
  const replayer = new QueueReplayer(attemptsMax)
  const prefix = `${name}/`
  const revisions = new Map<number, Changes>()
  for (const { revision, type, kv } of events) {
    if (!kv.key.startsWith(prefix)) continue
    const text = type === EventType.PUT ? Buffer.from(kv.value).toString() : null
    revisions.set(
      revision,
      (revisions.get(revision) ?? new Map()).set(kv.key.slice(prefix.length), text),
    )
  }
  for (const [revision, changes] of revisions) replayer.replayRevision(revision, changes)
  return replayer.events
}

/** The new value of each key that one transaction has changed; null if it was deleted. */
type Changes = Map<string, string | null>
type Put = Pick<ItemState, 'id' | 'key' | 'record'>

class QueueReplayer {
  readonly events: ItemEvent[] = []
  readonly #attemptsMax: number
  readonly #items = new Map<string, ItemState>()
  readonly #dead = new Map<string, ItemState>()
  readonly #workers = new Set<string>()
  /** By id: the contents of `value/<id>`, and the value at the last event. */
  readonly #storedValues = new Map<string, string | undefined>()
  readonly #lastValues = new Map<string, string | undefined>()
  #isPaused = false
  #limits: QueueLimits = {}
  #revision = 0
  /** Revision since which there has been at most one worker. */
  #aloneSince = 0

  constructor(attemptsMax: number) {
    this.#attemptsMax = attemptsMax
  }

  replayRevision(revision: number, changes: Changes): void {
    this.#revision = revision
    if (this.#workers.size > 1) this.#aloneSince = revision
    const puts: Put[] = []
    for (const [key, text] of changes) {
      const ending = key.slice(key.lastIndexOf('/') + 1)
      if (key === 'status/limits') this.#setLimits(JSON.parse(text ?? '{}'))
      else if (key === 'live/paused') this.#isPaused = text !== null
      else if (key.startsWith('value/')) this.#storedValues.set(ending, text ?? undefined)
      else if (key.startsWith('status/worker/')) this.#replayWorker(ending, text !== null)
      else if (key.startsWith('v2/') && text !== null) {
        const record: ItemRecord = JSON.parse(text)
        puts.push({ id: record.id ?? ending, key, record })
      }
    }
    const written = new Set(puts.map(({ id }) => id))
    for (const item of this.#items.values())
      if (changes.get(item.key) === null && !written.has(item.id)) this.#end(item, changes)
    for (const [key, item] of this.#dead) {
      if (changes.get(key) !== null) continue
      this.#dead.delete(key)
      if (!written.has(item.id)) this.#add('purged', item)
    }
    for (const put of puts.sort((a, b) => a.record.place - b.record.place)) this.#put(put, changes)
  }

  #setLimits(limits: QueueLimits): void {
    const { rate } = this.#limits
    this.#limits =
      JSON.stringify(rate) === JSON.stringify(limits.rate) ? { ...limits, rate } : limits
  }

  #replayWorker(id: string, exists: boolean): void {
    if (exists) return void this.#workers.add(id)
    this.#workers.delete(id)
    for (const item of this.#items.values()) {
      if (item.token === 0 || item.record.worker !== id) continue
      this.#add('lost', item)
      item.token = 0
    }
  }

  #end(item: ItemState, changes: Changes): void {
    this.#items.delete(item.id)
    const key = `dead/${item.id}`
    if (changes.get(key)) {
      this.#dead.set(key, item)
      this.#add('dead', item)
    } else this.#add(item.token > 0 && !item.isCancelled ? 'acked' : 'removed', item)
  }

  #put(put: Put, changes: Changes): void {
    const [{ id, key, record }, revision] = [put, this.#revision]
    const before = this.#items.get(id)
    const value = record.text ?? this.#storedValues.get(id)
    const item: ItemState = {
      ...(before ?? { token: 0, isEnding: false, createRevision: revision }),
      ...put,
      value,
      isCancelled:
        (before?.isCancelled === true && before.value === value) || record.isCancelled === true,
      changedAt: revision,
    }
    this.#items.set(id, item)
    const hasMoved = before !== undefined && changes.get(before.key) === null
    if (!key.startsWith('v2/held/')) {
      if (hasMoved || before?.key === key)
        this.#add(item.token > 0 ? 'returned' : 'rewritten', item)
      else this.#add(changes.get(`dead/${id}`) === null ? 'requeued' : 'created', item)
      item.token = 0
    } else if (before?.key === key && isSameClaim(before.record, record))
      this.#add('rewritten', item)
    else {
      item.token = revision
      if (!hasMoved || !this.#workers.has(record.worker!)) return void this.#add('misclaimed', item)
      const attempts = before.record.attempts - Number(this.#isRepeatable(before.record))
      item.isEnding = item.isCancelled || attempts >= this.#attemptsMax
      this.#add('claimed', item, this.#findPassedOver(before, changes))
    }
  }

  #add(kind: ItemEvent['kind'], item: ItemState, passedOver: readonly string[] = []): void {
    const [revision, limits] = [this.#revision, this.#limits]
    const isRepeatable = this.#isRepeatable(item.record)
    const isOverwrite = kind !== 'created' && this.#lastValues.get(item.id) !== item.value
    this.#lastValues.set(item.id, item.value)
    this.events.push({
      ...item,
      isOverwrite,
      isPaused: this.#isPaused,
      revision,
      kind,
      isRepeatable,
      passedOver,
      limits,
    })
  }

  #isRepeatable({ lastClaim, attempts }: ItemRecord): boolean {
    return (
      lastClaim?.mode === 'prefetched' ||
      (lastClaim?.mode === 'shared' && attempts >= this.#attemptsMax)
    )
  }

  /**
   * Returns the items without a group that the only worker should have claimed before this one. A
   * claim fails if the item has changed since the dispatcher read it, so the dispatcher also knew
   * every item that was ready before this one's last change.
   */
  #findPassedOver(item: ItemState, changes: Changes): string[] {
    if (item.record.group !== undefined || this.#aloneSince >= item.changedAt) return []
    return [...this.#items.values()]
      .filter((one) => isReady(one) && !changes.has(one.key))
      .filter((one) => one.changedAt <= item.changedAt && goesBefore(one, item))
      .map((one) => one.id)
  }
}

function isReady({ key }: ItemState): boolean {
  return key.startsWith('v2/ready/')
}

function isSameClaim(before: ItemRecord, { worker, lastClaim }: ItemRecord): boolean {
  return before.worker === worker && (!lastClaim || lastClaim.nonce === before.lastClaim?.nonce)
}

function goesBefore(a: ItemState, b: ItemState): boolean {
  const order =
    b.record.priority - a.record.priority ||
    a.createRevision - b.createRevision ||
    a.record.place - b.record.place
  return order < 0
}
