/** A topic as docs/reference/recipes/pubsub.md describes it. Each check throws if it is broken. */

import { equal, ok } from 'node:assert'
import type { MissedMessages, TopicRetention } from '../../../recipes/index.js'
import { type Behavior, PROCESSES } from './plans.js'

/** A call to `publish`. All `…Turn` fields count events in the order in which they happen. */
export interface Publication {
  readonly behavior: Behavior
  readonly client: string
  readonly calledTurn: number
  readonly calledMs: number
  /** What the call has returned. */
  result?: number | 'refused' | 'unknown'
  /** Where the store has put the message. */
  revision?: number
}

type Message = Publication & { readonly revision: number }

/** A message that a subscriber has got, or one call of a listener's handler. */
export interface Receipt {
  readonly revision: number
  readonly missed: MissedMessages | undefined
  readonly atMs: number
  ending?: 'returned' | 'threw' | 'unrecoverable' | 'aborted'
}

/** The messages, how many of them are gone, and the cursors. */
export class TopicModel {
  readonly messages: Message[] = []
  readonly cursors = new Map<string, number>()
  droppedCount = 0
  readonly #retention: TopicRetention | undefined

  constructor(retention: TopicRetention | undefined) {
    this.#retention = retention
  }

  /** The revision of the newest message that is gone, or 0. */
  get floor(): number {
    return this.messages[this.droppedCount - 1]?.revision ?? 0
  }

  /** Records that the store has put a message. */
  append(publication: Publication, revision: number): void {
    equal(publication.revision, undefined, 'One call has stored two messages')
    const earlier = this.messages.findLast(
      ({ client, result }) => client === publication.client && typeof result === 'number',
    )
    const isInOrder = (earlier?.calledTurn ?? 0) < publication.calledTurn
    ok(isInOrder || publication.result === 'unknown', `${revision} is out of its client's order`)
    this.messages.push(Object.assign(publication, { revision }))
  }

  checkResult({ result, revision }: Publication): void {
    if (result === 'refused') equal(revision, undefined, 'A refused call has stored its message')
    else if (typeof result === 'number')
      equal(revision, result, 'A call has named another revision')
  }

  /** Returns how many of the oldest messages the retention gives up, if `share` of its count stays. */
  countExpired(nowMs: number, share = 1): number {
    const { count = 100_000, ageMs = Number.POSITIVE_INFINITY } = this.#retention ?? { count: 1000 }
    const acked = Math.min(...(this.#retention ? [] : this.cursors.values()))
    const isExpired = ({ revision, calledMs }: Message, i: number) =>
      revision <= acked && (this.messages.length - i > share * count || nowMs - calledMs >= ageMs)
    return this.messages.findLastIndex(isExpired) + 1
  }

  /**
   * Records the length after a step.
   *
   * @param expired from {@link countExpired}, with the cursors that existed throughout the step.
   */
  shrink(length: number, expired: number): void {
    const dropped = this.messages.length - length
    ok(dropped <= Math.max(this.droppedCount, expired), `${dropped} are gone, not ${expired}`)
    this.droppedCount = dropped
  }

  /** After `forget()`, the topic has nothing that it kept only for that cursor. */
  checkForgotten(nowMs: number): void {
    const spare = this.countExpired(nowMs) - this.droppedCount
    ok(this.#retention !== undefined || spare <= 0, `forget() has left ${spare} messages`)
  }

  /** After undisturbed calls to `publish`, each publisher may have added a twentieth to the count. */
  checkPublished(): void {
    const [length, count] = [this.messages.length - this.droppedCount, this.#retention?.count]
    ok(!count || length <= count * (1 + PROCESSES / 20), `The topic has ${length} messages`)
  }

  /** Returns the cursors that `doctor` must name. A new one is at the floor of its creation. */
  listFarBehind(floorsAtCreation: ReadonlyMap<string, number>): string[] {
    const limit = Math.max(this.floor, this.messages.at(-1_001)?.revision ?? 0)
    const isBehind = (name: string) =>
      (this.cursors.get(name) || floorsAtCreation.get(name)!) < limit
    return [...this.cursors.keys()].filter(isBehind).sort()
  }
}

/** One subscription or listener. */
export class ReaderModel {
  readonly receipts: Receipt[] = []
  readyTurn = Number.POSITIVE_INFINITY
  /** It is owed all messages from this revision on, besides those that follow its call. */
  owedFrom = Number.POSITIVE_INFINITY
  #checkedCount = 0

  /**
   * @param after it must get no message up to this revision.
   * @param acks whether it is a listener with a cursor.
   */
  constructor(
    readonly topic: TopicModel,
    readonly client: string,
    readonly calledTurn: number,
    readonly after: number,
    readonly acks: boolean,
  ) {}

  /** Checks that each message is delivered once and in order, or else reported as a gap. */
  check(): void {
    for (; this.#checkedCount < this.receipts.length; this.#checkedCount++) {
      const { revision, missed, atMs } = this.receipts[this.#checkedCount]!
      const previous = this.receipts[this.#checkedCount - 1]
      if (this.acks && previous?.ending === 'threw') {
        equal(revision, previous.revision, 'A message that failed was not repeated')
        ok(atMs - previous.atMs >= 50, `${revision} was repeated without a delay`)
        continue
      }
      ok(previous === undefined || previous.ending, `${revision} overlaps the message before it`)
      ok(revision > (previous?.revision ?? this.after), `${revision} is too old, or repeated`)
      const isInGap = (one: number) => missed && one >= missed.from && one <= missed.to
      for (const one of this.#listDue(previous))
        ok(one.revision >= revision || isInGap(one.revision), `${one.revision} is silently lost`)
      const isTrue = missed && missed.to <= this.topic.floor && missed.to < revision
      ok(missed === undefined || isTrue, `The gap before ${revision} is none`)
    }
  }

  /** Whether it has finished with every message that the topic still has for it. */
  get isDone(): boolean {
    return this.#findUnfinished() === undefined
  }

  /** @param isAtRest whether it has had the time for its acknowledgements. */
  checkPosition(position: number, isAtRest: boolean): void {
    const next = this.#findUnfinished() ?? Number.POSITIVE_INFINITY
    ok(position < next, `The cursor at ${position} has passed the unfinished message ${next}`)
    const finished = this.receipts.findLast(isFinished)?.revision ?? 0
    ok(!isAtRest || position >= finished, `The cursor is at ${position}, and not at ${finished}`)
  }

  #findUnfinished(): number | undefined {
    const last = this.receipts.at(-1)
    if (last && (this.acks ? !isFinished(last) : !last.ending)) return last.revision
    return this.#listDue(last).find(({ revision }) => revision > this.topic.floor)?.revision
  }

  /** Lists the messages that must follow a receipt, or else the start. */
  #listDue(previous: Receipt | undefined): Message[] {
    const isOwed = ({ revision, client, calledTurn }: Message) =>
      revision >= this.owedFrom ||
      (revision > this.after &&
        calledTurn > (client === this.client ? this.calledTurn : this.readyTurn))
    const { messages } = this.topic
    const first = messages.findIndex(previous ? (one) => one.revision > previous.revision : isOwed)
    const due = first < 0 ? [] : messages.slice(first)
    return this.acks ? due.filter(({ behavior }) => behavior !== 'undecodable') : due
  }
}

function isFinished({ ending }: Receipt): boolean {
  return ending === 'returned' || ending === 'unrecoverable'
}
