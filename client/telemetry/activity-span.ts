/** The OpenTelemetry span of a recipe's activity. */

import { AsyncResource } from 'node:async_hooks'
import type {
  Attributes,
  Context,
  Span,
  SpanKind,
  SpanOptions,
  SpanStatusCode,
  Tracer,
} from '@opentelemetry/api'
import { nodeClock } from '../host/clock-node.js'
import { hidePasswords } from '../host/text/hide-passwords.js'
import { messageOf, readProperty } from '../thrown-value.js'
import type { Activity, ActivitySubject } from './recipe-observer.js'
import { enterTerm, getTermLinks } from './term-links.js'

/** The value of `SpanStatusCode.ERROR`, since only types are imported from OpenTelemetry. */
export const SPAN_STATUS_ERROR: SpanStatusCode.ERROR = 2
/** The value of `SpanKind.CLIENT`, since only types are imported from OpenTelemetry. */
export const SPAN_KIND_CLIENT: SpanKind.CLIENT = 2

/** What a span takes from the work that has caused its activity. */
export interface SpanOrigin {
  /** Replaces the name that the type of the activity gives. */
  readonly name: string | undefined
  readonly options: SpanOptions
  readonly parent: Context | undefined
}

/** Sets the status of a span, and `error.type` to the code or else the name of the error. */
export function markFailed(span: Span, error: unknown): void {
  const names = [readProperty(error, 'code'), readProperty(error, 'name')]
  const type = names.find((name) => typeof name === 'string') ?? '_OTHER'
  span.setAttribute('error.type', hidePasswords(type))
  span.setStatus({ code: SPAN_STATUS_ERROR, message: messageOf(error) })
}

/**
 * A tracer can make a span active only when it starts it. So the span starts when the activity runs
 * its callback. Without a callback, it is created at the end, with the time and context of the start.
 * The span of a term is never active; see term-links.ts.
 */
export class ActivitySpan implements Activity {
  readonly #tracer: Tracer
  readonly #name: string
  readonly #isTerm: boolean
  readonly #options: SpanOptions
  readonly #parent: Context | undefined
  readonly #startedAtMs = nodeClock.wall()
  readonly #context = new AsyncResource('conclave.activity')
  #span: Span | undefined

  constructor(tracer: Tracer, subject: ActivitySubject, origin?: SpanOrigin) {
    this.#tracer = tracer
    this.#name = origin?.name ?? `conclave.${subject.type}`
    this.#isTerm = subject.type.endsWith('.term')
    // Background work does not belong to the request that happened to start its recipe.
    const root = !subject.type.startsWith('lock.')
    const attributes = { ...describe(subject), ...origin?.options.attributes }
    this.#options = { root, links: getTermLinks(tracer), ...origin?.options, attributes }
    this.#parent = origin?.parent
  }

  run<T>(work: () => T): T {
    if (this.#isTerm) return enterTerm(this.#tracer, this.#getSpan(), work)
    if (this.#span !== undefined) return work()
    const call = (span: Span) => {
      this.#span = span
      return work()
    }
    return this.#parent
      ? this.#tracer.startActiveSpan(this.#name, this.#options, this.#parent, call)
      : this.#tracer.startActiveSpan(this.#name, this.#options, call)
  }

  fail(error: unknown): void {
    markFailed(this.#getSpan(), error)
  }

  end(outcome: string): void {
    this.#getSpan().setAttribute('conclave.outcome', outcome).end()
  }

  #getSpan(): Span {
    this.#span ??= this.#context.runInAsyncScope(() =>
      this.#tracer.startSpan(this.#name, {
        ...this.#options,
        startTime: this.#startedAtMs,
      }),
    )
    return this.#span
  }
}

function describe(subject: ActivitySubject): Attributes {
  const { name } = subject
  const token = 'fencingToken' in subject && { 'conclave.fencing_token': subject.fencingToken }
  switch (subject.type) {
    case 'lock.wait':
    case 'lock.hold':
      return { 'conclave.lock.name': name, 'conclave.lock.kind': subject.kind, ...token }
    case 'leader.term':
      return { 'conclave.election.name': name, ...token }
    case 'shard.term':
      return { 'conclave.shards.name': name, 'conclave.shard.name': subject.shard, ...token }
    case 'job.run':
      return {
        'conclave.job.name': name,
        'conclave.job.group': subject.group,
        'conclave.job.handler': subject.handler,
        'conclave.job.lateness': subject.lateMs / 1000,
        'conclave.attempt': subject.attempt,
      }
    case 'queue.handler':
      return {
        'conclave.queue.name': name,
        'conclave.queue.item.id': subject.id,
        'conclave.attempt': subject.attempt,
      }
  }
}
