/**
 * Links our spans to the term in whose callback they start. A term can last for weeks, so its span is
 * never their parent: a sampler would keep or drop all of them together.
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Link, Span, Tracer } from '@opentelemetry/api'

const storage = new AsyncLocalStorage<ReadonlyMap<Tracer, Link[]>>()

/** Calls `work` in the term that has this span, without making the span active. */
export function enterTerm<T>(tracer: Tracer, span: Span, work: () => T): T {
  return storage.run(
    new Map(storage.getStore()).set(tracer, [{ context: span.spanContext() }]),
    work,
  )
}

/** Returns the links for a span that starts now. Empty outside the callback of a term. */
export function getTermLinks(tracer: Tracer): Link[] {
  return storage.getStore()?.get(tracer) ?? []
}
