/**
 * The interface through which recipes report what they do. Without an observer, a recipe pays one
 * property read: `recipeTelemetry.observer?.start(…)` does not even evaluate its arguments.
 */

import { shareWithCopies } from '../copies.js'
import type { Clock } from '../host/clock.js'

/** The kinds of locks. A permit of a semaphore counts as a lock. */
export type LockKind = 'mutex' | 'read' | 'write' | 'semaphore'

/**
 * What an {@link Activity} is about.
 *
 * With a `waitMs` below 2 s, a mutex or read-write lock first tries without waiting. If the lock is
 * taken, it reports a `lock.wait` with the outcome `not-free`, and then another one for the wait.
 * A `MultiLock` reports a `lock.hold` for each mutex, and `lock.wait` only if it has to wait.
 */
export type ActivitySubject = { readonly name: string } & (
  | { readonly type: 'lock.wait'; readonly kind: LockKind }
  | { readonly type: 'lock.hold'; readonly kind: LockKind; readonly fencingToken: number }
  | { readonly type: 'leader.term'; readonly fencingToken: number }
  | { readonly type: 'shard.term'; readonly shard: string; readonly fencingToken: number }
  | {
      readonly type: 'job.run'
      readonly group: string
      readonly handler: string
      readonly attempt: number
      readonly lateMs: number
    }
  | {
      readonly type: 'queue.handler'
      readonly id: string
      readonly attempt: number
      /** Undefined if the item has no time, as those from version 0.2. */
      readonly waitedMs: number | undefined
      readonly trace?: TraceFields | undefined
    }
)

/** One call to the handler of a queue. */
export type HandlerSubject = Extract<ActivitySubject, { type: 'queue.handler' }>

/** The context of a trace as a propagator writes it, such as `traceparent` and `baggage`. */
export type TraceFields = Readonly<Record<string, string>>

/** One call that adds `count` items to the queue `name`, and resolves with a `T`. */
export interface SendSubject<T> {
  readonly name: string
  readonly count: number
  /** Returns the id of the first item. */
  getId(result: T): string
}

/** Something that a recipe has started and will end. */
export interface Activity {
  /** Calls `work` as a part of the activity. */
  run<T>(work: () => T): T
  /** Notes that the activity has failed, without ending it. */
  fail(error: unknown): void
  /** Ends the activity. Call it once. */
  end(outcome: string): void
}

/** The state of a queue. A producer reads only `depth`, which takes one request. */
export interface QueueReading {
  /** Ready, delayed and claimed items. */
  readonly depth: number
  readonly ready?: number
  /** How long the oldest ready item has been waiting; 0 without one. */
  readonly ageMs?: number
  /** Dead letters. */
  readonly dead?: number
}

/** The last success of a job. */
export interface JobSuccess {
  readonly handler: string
  /** In milliseconds since 1970. Undefined if the history has none. */
  readonly atMs: number | undefined
  /** Time since the first tick after it; 0 if none has been due. */
  readonly overdueMs: number
}

/** A recipe whose state is read when metrics are collected. */
export type StateSource = { readonly name: string; isClosed(): boolean } & (
  | {
      readonly type: 'cron'
      /** Returns, by handler, how long a due run has been waiting for its start, in milliseconds. */
      read(): Promise<ReadonlyMap<string, number>>
    }
  | { readonly type: 'successes'; read(): Promise<readonly JobSuccess[]> }
  | { readonly type: 'election'; read(): Promise<{ readonly isWorking: boolean }> }
  | { readonly type: 'shards'; read(): Promise<Record<'owned' | 'size' | 'unowned', number>> }
  | { readonly type: 'consumer' | 'producer'; read(): Promise<QueueReading | undefined> }
)

/** Ticks of a job that will not run. */
export interface DroppedTicks {
  readonly group: string
  readonly handler: string
  readonly outcome: 'missed' | 'skipped'
  readonly count: number
}

/** Work that a process has lost. `kind` and `cause` each have a few possible values. */
export interface LostWork {
  readonly kind: string
  readonly cause: string
  readonly name: string
}

/** Receives the reports of all recipes in this process. */
export interface RecipeObserver {
  /** @param clock measures the duration. */
  start(clock: Clock, subject: ActivitySubject): Activity
  /** Adds a source, unless an open one has the same type and name. */
  track(source: StateSource): void
  countDropped(ticks: DroppedTicks): void
  countLoss(loss: LostWork): void
  /** Calls `send` in a span, with the context to store in its items. */
  traceSend<T>(subject: SendSubject<T>, send: (trace?: TraceFields) => Promise<T>): Promise<T>
}

const observers = shareWithCopies('recipeObservers', new Set<RecipeObserver>())

/** `observer` stands for all observers. It is undefined while there are none. */
export const recipeTelemetry = shareWithCopies<{ observer: RecipeObserver | undefined }>(
  'recipeTelemetry',
  { observer: undefined },
)

/** Adds an observer. Returns a function that removes it. */
export function addRecipeObserver(observer: RecipeObserver): () => void {
  const update = () => {
    recipeTelemetry.observer = observers.size === 0 ? undefined : [...observers].reduce(combine)
  }
  observers.add(observer)
  update()
  return () => {
    observers.delete(observer)
    update()
  }
}

function combine(outer: RecipeObserver, inner: RecipeObserver): RecipeObserver {
  return {
    start(clock, subject) {
      const both = [outer.start(clock, subject), inner.start(clock, subject)] as const
      return {
        run: (work) => both[0].run(() => both[1].run(work)),
        fail(error) {
          for (const activity of both) activity.fail(error)
        },
        end(outcome) {
          for (const activity of both) activity.end(outcome)
        },
      }
    },
    traceSend: (subject, send) =>
      outer.traceSend(subject, (first) =>
        inner.traceSend(subject, (second) => send(second ?? first)),
      ),
    track(source) {
      for (const observer of [outer, inner]) observer.track(source)
    },
    countLoss(loss) {
      for (const observer of [outer, inner]) observer.countLoss(loss)
    },
    countDropped(ticks) {
      for (const observer of [outer, inner]) observer.countDropped(ticks)
    },
  }
}
