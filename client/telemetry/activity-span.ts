/** The OpenTelemetry span of a recipe's activity. */

import { AsyncResource } from 'node:async_hooks'
import type { Attributes, Span, SpanOptions, SpanStatusCode, Tracer } from '@opentelemetry/api'
import { nodeClock } from '../host/clock-node.js'
import { messageOf } from '../thrown-value.js'
import type { Activity, ActivitySubject } from './recipe-observer.js'

/** The value of `SpanStatusCode.ERROR`, since only types are imported from OpenTelemetry. */
export const SPAN_STATUS_ERROR: SpanStatusCode.ERROR = 2

/**
 * A tracer can make a span active only when it starts it. So the span starts when the activity runs
 * its callback. Without a callback, it is created at the end, with the time and context of the start.
 */
export class ActivitySpan implements Activity {
  readonly #tracer: Tracer
  readonly #name: string
  readonly #options: SpanOptions
  readonly #startedAtMs = nodeClock.wall()
  readonly #context = new AsyncResource('conclave.activity')
  #span: Span | undefined

  constructor(tracer: Tracer, subject: ActivitySubject) {
    this.#tracer = tracer
    this.#name = `conclave.${subject.type}`
    // Background work does not belong to the request that happened to start its recipe.
    this.#options = { attributes: describe(subject), root: !subject.type.startsWith('lock.') }
  }

  run<T>(work: () => T): T {
    if (this.#span !== undefined) return work()
    return this.#tracer.startActiveSpan(this.#name, this.#options, (span) => {
      this.#span = span
      return work()
    })
  }

  fail(error: unknown): void {
    this.#getSpan().setStatus({ code: SPAN_STATUS_ERROR, message: messageOf(error) })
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
