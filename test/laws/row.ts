/** A row of the table of public calls, and the function that writes rows. */

import type { Bed } from './bed.js'
import { createScene, type Scene } from './scene.js'

/** The values of each fact. The first is the default, except that each row names its effect. */
const FACTS = {
  /**
   * `local` sends no request, `reads` changes nothing that is stored, and `produces` is a write that
   * adds new work, which a full store refuses.
   */
  effect: ['local', 'reads', 'writes', 'produces'],
  /**
   * The documented time limit. `timeoutMs` has the client's as its default, and `timeoutMsIfSet`
   * has another default or none. `client` is the client's `timeoutMs`, without an option.
   */
  limit: ['none', 'timeoutMs', 'timeoutMsIfSet', 'waitMs', 'client'],
  /**
   * The call awaits `work`. An `edit` gets the stored JSON value, and returns the next one. A
   * `handler` runs in the background, within 2 s after the call, on work that the row provides.
   */
  callback: ['none', 'work', 'edit', 'handler'],
  /** The user's JSON value that it stores. A `result` is the result or the progress of work. */
  value: ['none', 'input', 'result'],
} as const

type Facts = { readonly [Name in keyof typeof FACTS]: (typeof FACTS)[Name][number] }

/** What laws vary. A call ignores the inputs that its row does not declare. */
export interface Inputs {
  /** Passed as `timeoutMs` or `waitMs`. */
  readonly limitMs?: number
  readonly signal?: AbortSignal
  /** Default: a small object. */
  readonly value?: unknown
  /** Passed on as it is, also in its `length`. Default: returns `value`. */
  readonly callback?: (...args: never[]) => unknown
}

/** A call whose state has been set up. */
export interface Prepared {
  /** A part of all keys that belong only to this row. */
  readonly name: string
  /** Makes the call in this turn. Never throws, but rejects. */
  call(inputs?: Inputs): Promise<unknown>
  /** Reads the value of the latest call. Only rows with a `value` have it. */
  readonly readBack: (() => Promise<unknown>) | undefined
}

/** A public call, or a variant of it. */
export interface Row extends Facts {
  /** Such as `Queue.enqueue`, or `Queue.enqueue (waits for room)`. */
  readonly name: string
  /** The name without the variant. */
  readonly method: string
  readonly takesSignal: boolean
  /** The limit that the call documents if it has none of the others, in milliseconds. */
  readonly fixedLimitMs: number | undefined
  /** Whether it closes the process or changes the whole cluster, and so needs a bed of its own. */
  readonly isAlone: boolean
  /** Whether only one call can succeed. Otherwise all that were set up do, also concurrently. */
  readonly isSingle: boolean
  /** The number of members that it needs. */
  readonly size: number
  /** Prepares for `count` calls, by default one. Advance the time with `bed.settle`. */
  setUp(bed: Bed, count?: number): Promise<Prepared>
}

/** The arguments of one call. */
export interface Call extends Scene {
  /** Counts the calls from 0. */
  readonly i: number
  /** `ids[i]`. */
  readonly id: string
  /** The limit and the signal, under the names that the row's facts give them. */
  readonly options: { readonly signal?: AbortSignal }
  readonly value: unknown
  /** Has a type that every call accepts. */
  readonly callback: (...args: unknown[]) => Promise<never>
}

type Head<T> = [owner: string, facts: string, create: (scene: Scene) => T]
type Step<T> = (made: T, call: Call) => unknown
type Calls<T> = Record<string, Step<T>>

/**
 * Returns rows that share their facts and their set-up.
 *
 * @param owner the class, or '' for functions.
 * @param facts words from {@link FACTS}, and: `signal`, which an option for the limit implies unless
 *   there is `noSignal`; a fixed limit such as `3s`; `alone`; `single`; `threeMembers`.
 * @param rest for rows with a `value`, a function that reads it back. Then the calls by method, which
 *   a variant in parentheses can follow.
 */
export function rows<T>(...args: [...Head<T>, calls: Calls<Awaited<T>>]): Row[]
export function rows<T>(
  ...args: [...Head<T>, readBack: Step<Awaited<T>>, calls: Calls<Awaited<T>>]
): Row[]
export function rows<T>(
  owner: string,
  facts: string,
  create: (scene: Scene) => T,
  ...rest: [calls: Calls<Awaited<T>>] | [readBack: Step<Awaited<T>>, calls: Calls<Awaited<T>>]
): Row[] {
  const [readBack, calls] = rest.length === 1 ? [undefined, ...rest] : rest
  const parsed = parseFacts(facts)
  return Object.entries(calls).map(([method, run]) => {
    const name = owner ? `${owner}.${method}` : method
    async function setUp(bed: Bed, count = 1): Promise<Prepared> {
      const scene = createScene(bed, name, count)
      const made = await create(scene)
      let last: Call | undefined
      const call = async (inputs: Inputs = {}) => {
        const i = (last?.i ?? -1) + 1
        const id = scene.ids[i]
        if (id === undefined) throw new Error(`${name} was set up for only ${count} calls`)
        const value = 'value' in inputs ? inputs.value : { order: id }
        const callback = (inputs.callback ?? (() => value)) as Call['callback']
        last = { ...scene, i, id, value, callback, options: toOptions(parsed, inputs) }
        return run(made, last)
      }
      return { name: scene.name, call, readBack: readBack && (async () => readBack(made, last!)) }
    }
    return { ...parsed, name, method: name.split(' ')[0]!, setUp }
  })
}

/** The set-up of rows that need none. */
export const nothing = () => {}

function parseFacts(text: string) {
  const words = new Set(text.split(' '))
  const take = <T extends string>(all: readonly T[]) => all.find((word) => words.delete(word))
  const effect = take(FACTS.effect)!
  const limit = take(FACTS.limit) ?? 'none'
  const seconds = take([...words].filter((word) => /^\d+s$/.test(word)))
  const facts = {
    effect,
    limit,
    callback: take(FACTS.callback) ?? 'none',
    value: take(FACTS.value) ?? 'none',
    takesSignal: words.delete('signal') || (limit.includes('Ms') && !words.delete('noSignal')),
    fixedLimitMs: seconds === undefined ? undefined : Number.parseInt(seconds, 10) * 1_000,
    isAlone: words.delete('alone'),
    isSingle: words.delete('single'),
    size: words.delete('threeMembers') ? 3 : 1,
  } as const
  if (effect === undefined || words.size > 0)
    throw new Error(`The facts '${text}' lack an effect, or have an unknown word`)
  return facts
}

function toOptions(row: Pick<Row, 'limit' | 'takesSignal'>, { limitMs, signal }: Inputs) {
  const option = /^(timeoutMs|waitMs)/.exec(row.limit)?.[0]
  return {
    ...(option && limitMs !== undefined && { [option]: limitMs }),
    ...(row.takesSignal && signal && { signal }),
  }
}
