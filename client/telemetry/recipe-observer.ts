/**
 * The interface through which recipes report what they do. Without an observer, a recipe pays one
 * property read: `recipeTelemetry.observer?.start(…)` does not even evaluate its arguments.
 */

import { shareWithCopies } from '../copies.js'
import type { Clock } from '../host/clock.js'

/** The kinds of locks. A permit of a semaphore counts as a lock. */
export type LockKind = 'mutex' | 'read' | 'write' | 'semaphore'

/** What an {@link Activity} is about. */
export type ActivitySubject = { readonly name: string } & (
  | { readonly type: 'lock.wait'; readonly kind: LockKind }
  | { readonly type: 'lock.hold'; readonly kind: LockKind; readonly fencingToken: number }
  | { readonly type: 'leader.term'; readonly fencingToken: number }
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
      /** Undefined if the item became ready before the observer was added. */
      readonly waitedMs: number | undefined
    }
)

/** Something that a recipe has started and will end. */
export interface Activity {
  /** Calls `work` as a part of the activity. */
  run<T>(work: () => T): T
  /** Notes that the activity has failed, without ending it. */
  fail(error: unknown): void
  /** Ends the activity. Call it once. */
  end(outcome: string): void
}

/** The state of a queue. Only a consumer knows more than `depth`. */
export interface QueueReading {
  /** Ready, delayed and claimed items. */
  readonly depth: number
  readonly ready?: number
  /** How long the oldest ready item has been waiting; 0 without one. */
  readonly ageMs?: number
}

/** A recipe whose state is read when metrics are collected. */
export type StateSource = { readonly name: string; isClosed(): boolean } & (
  | {
      readonly type: 'cron'
      /** Returns, by handler, how long a due run has been waiting for its start, in milliseconds. */
      read(): Promise<ReadonlyMap<string, number>>
    }
  | { readonly type: 'consumer' | 'producer'; read(): Promise<QueueReading | undefined> }
)

/** Ticks of a job that will not run. */
export interface DroppedTicks {
  readonly group: string
  readonly handler: string
  readonly outcome: 'missed' | 'skipped'
  readonly count: number
}

/** Receives the reports of all recipes in this process. */
export interface RecipeObserver {
  /** @param clock measures the duration. */
  start(clock: Clock, subject: ActivitySubject): Activity
  /** Adds a source, unless an open one has the same type and name. */
  track(source: StateSource): void
  countDropped(ticks: DroppedTicks): void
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
    track(source) {
      for (const observer of [outer, inner]) observer.track(source)
    },
    countDropped(ticks) {
      for (const observer of [outer, inner]) observer.countDropped(ticks)
    },
  }
}
