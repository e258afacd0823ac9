/**
 * Runs one random sequence of requests on our server, etcd and the model, and finds the first
 * difference.
 */

import type { Channel } from '../../client/host/transport.js'
import { type Difference, firstDifference, formatAnswer, formatMessage } from './compare.js'
import { countForgettableEvents, knownDifferences } from './known-differences.js'
import { generateSequence, MARKER_STEP, type Sequence, type Step } from './sequence.js'
import type { Answer, WatchHistory } from './side.js'
import { ModelSide, type ModelWatchHistory } from './side-model.js'
import { WireSide } from './side-wire.js'

/** What the sequences in a run have covered. */
export interface Tally {
  steps: number
  /** Number of responses by kind of step and result: `txn ok`, `put NotFound ...`. */
  readonly outcomes: Map<string, number>
  /** How often each rule in known-differences.ts was needed. */
  readonly rules: Map<string, number>
}

/** Creates an empty tally. */
export function createTally(): Tally {
  return { steps: 0, outcomes: new Map(), rules: new Map() }
}

/** The two compared servers. */
export interface ServerPair {
  readonly ours: Channel
  readonly etcd: Channel
}

/** Runs the sequence for a seed. @returns a report of the first difference, or undefined. */
export async function runSeed(
  seed: number,
  pair: ServerPair,
  tally: Tally,
): Promise<string | undefined> {
  const sequence = generateSequence(seed)
  const [ours, etcd] = await Promise.all([
    WireSide.open(pair.ours, sequence.fresh),
    WireSide.open(pair.etcd, sequence.fresh),
  ])
  try {
    return await new SequenceRun(sequence, ours, etcd, tally).run()
  } finally {
    ours.close()
    etcd.close()
  }
}

/**
 * Steps before which all watchers must have caught up, because the result would otherwise depend on
 * timing.
 */
const NEEDS_CAUGHT_UP_WATCHERS: ReadonlySet<string> = new Set([
  'compaction',
  'watchCancel',
  'watchProgress',
])

class SequenceRun {
  readonly #sequence: Sequence
  readonly #ours: WireSide
  readonly #etcd: WireSide
  readonly #model: ModelSide
  readonly #tally: Tally
  readonly #done: string[] = []

  constructor(sequence: Sequence, ours: WireSide, etcd: WireSide, tally: Tally) {
    this.#sequence = sequence
    this.#ours = ours
    this.#etcd = etcd
    this.#model = new ModelSide(sequence.fresh)
    this.#tally = tally
  }

  async run(): Promise<string | undefined> {
    for (const step of this.#sequence.steps) {
      if (NEEDS_CAUGHT_UP_WATCHERS.has(step.kind)) await this.#waitForWatchers()
      const report = await this.#step(step)
      if (report !== undefined) return report
      if (step === MARKER_STEP) await this.#catchUp()
    }
    await this.#waitForWatchers()
    return this.#compareHistories() ?? (await this.#compareHashes())
  }

  async #step(step: Step): Promise<string | undefined> {
    const model = await this.#model.execute(step)
    const answered = !('silent' in model)
    const [ours, etcd] = await Promise.all([
      this.#ours.execute(step, answered),
      this.#etcd.execute(step, answered),
    ])
    this.#count(step, ours)
    const newer = this.#toNewerAnswer(step, etcd, model)
    this.#done.push(`${formatStep(step)}\n      -> ${formatAnswer(ours)}`)
    const difference = firstDifference(ours, newer, model)
    if (difference === undefined) return undefined
    return this.#report(difference, [
      `step ${this.#done.length}: ${formatStep(step)}`,
      `  ours:  ${formatAnswer(ours)}`,
      `  etcd:  ${formatAnswer(etcd)}`,
      `  model: ${formatAnswer(model)}`,
    ])
  }

  #count(step: Step, answer: Answer): void {
    const how = 'silent' in answer ? 'silent' : 'text' in answer ? answer.text : 'ok'
    const name = `${step.kind} ${how}`
    this.#tally.steps++
    this.#tally.outcomes.set(name, (this.#tally.outcomes.get(name) ?? 0) + 1)
  }

  #toNewerAnswer(step: Step, etcd: Answer, model: Answer): Answer {
    const { hasCompactedWatcher } = this.#model
    const situation = { status: this.#etcd.status, hasCompactedWatcher }
    let answer = etcd
    for (const { name, toNewerAnswer } of knownDifferences) {
      const changed = toNewerAnswer?.(step, answer, model, situation)
      if (changed === undefined) continue
      answer = changed
      this.#countRule(name)
    }
    return answer
  }

  #toNewerHistory(etcd: WatchHistory, model: ModelWatchHistory): WatchHistory {
    let history = etcd
    for (const { name, toNewerHistory } of knownDifferences) {
      const changed = toNewerHistory?.(history, model)
      if (changed === undefined) continue
      history = changed
      this.#countRule(name)
    }
    return history
  }

  #countRule(rule: string): void {
    this.#tally.rules.set(rule, (this.#tally.rules.get(rule) ?? 0) + 1)
  }

  async #catchUp(): Promise<void> {
    const { revision } = this.#model.model
    await Promise.all([this.#ours.waitForCatchUp(revision), this.#etcd.waitForCatchUp(revision)])
  }

  /**
   * Waits until the watchers on both servers have received everything that the model's watchers
   * have.
   */
  async #waitForWatchers(): Promise<void> {
    const expected = (forgotten: (history: ModelWatchHistory) => number) =>
      this.#model.histories.map((history) => ({
        events: history.events.length - forgotten(history),
        canceled: history.canceled !== undefined,
      }))
    await Promise.all([
      this.#ours.waitForEvents(expected(() => 0)),
      this.#etcd.waitForEvents(expected(countForgettableEvents)),
    ])
  }

  #compareHistories(): string | undefined {
    const [ours, etcd, model] = [this.#ours.histories, this.#etcd.histories, this.#model.histories]
    for (let i = 0; i < Math.max(ours.length, etcd.length, model.length); i++) {
      const [o, e, m] = [ours[i], etcd[i], model[i]]
      const newer = e && m ? this.#toNewerHistory(e, m) : e
      const difference = firstDifference(
        toPlainHistory(o),
        toPlainHistory(newer),
        toPlainHistory(m),
      )
      if (difference === undefined) continue
      return this.#report(difference, [
        `watcher ${i} (in order of creation): ${formatMessage(m?.request)}`,
        `  ours:  ${formatMessage(toPlainHistory(o))}`,
        `  etcd:  ${formatMessage(toPlainHistory(e))}`,
        `  model: ${formatMessage(toPlainHistory(m))}`,
      ])
    }
    return undefined
  }

  /**
   * Compares the hashes of the stores, if both servers count revisions from the same start.
   * Otherwise the hashes differ, because revisions are part of the stored data.
   */
  async #compareHashes(): Promise<string | undefined> {
    if (!this.#sequence.fresh) return undefined
    const [ours, etcd] = await Promise.all([this.#ours.hash(), this.#etcd.hash()])
    const difference = firstDifference(ours, etcd, etcd)
    return difference && this.#report(difference, ['HashKV of the whole store'])
  }

  #report({ field, ours, etcd, model }: Difference, details: readonly string[]): string {
    const steps = this.#done.map((text, i) => `  ${i + 1}. ${text}`)
    const wrong = ours === model ? 'etcd' : etcd === model ? 'ours' : 'unclear'
    return [
      `seed ${this.#sequence.seed}: field ${field}`,
      `  ours ${ours} | etcd ${etcd} | model ${model}  (outlier: ${ours === etcd ? 'model' : wrong})`,
      ...details,
      'steps so far, with the responses of our server:',
      ...steps,
    ].join('\n')
  }
}

function toPlainHistory(history: WatchHistory | undefined): object | undefined {
  if (history === undefined) return undefined
  const { created, events, oddities, canceled } = history
  return { created, events, oddities, canceled }
}

/** Formats a step on one line. */
export function formatStep(step: Step): string {
  const { kind, ...rest } = step
  return `${kind} ${formatMessage('request' in rest ? rest.request : rest)}`
}
