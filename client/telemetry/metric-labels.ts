/** The attributes of the recipes' metrics. Their number is bounded, whatever names a program uses. */

import type { Attributes } from '@opentelemetry/api'
import type { ActivitySubject } from './recipe-observer.js'

/** Upper bound on the elections, sets of shards, handlers and queues, each, that get their own series. */
export const NAMES_MAX = 200

/** Stands for all further names. */
const OTHER = '_other'

/** Creates attributes. Equal attributes are the same object, so they can be keys of a map. */
export class MetricLabels {
  readonly #locks = new Map<string, Attributes>()
  readonly #elections = new Map<string, Attributes>()
  readonly #sets = new Map<string, Attributes>()
  readonly #jobs = new Map<string, Attributes>()
  readonly #queues = new Map<string, Attributes>()

  /** The name of a lock is never among them: programs make one for each order or user. */
  ofActivity(subject: ActivitySubject): Attributes {
    switch (subject.type) {
      case 'lock.wait':
      case 'lock.hold':
        return intern(this.#locks, { 'conclave.lock.kind': subject.kind })
      case 'leader.term':
        return this.ofElection(subject.name)
      case 'shard.term':
        return this.ofShards(subject.name)
      case 'job.run':
        return this.ofJob(subject.group, subject.handler)
      case 'queue.handler':
        return this.ofQueue(subject.name)
    }
  }

  ofElection(name: string): Attributes {
    return intern(this.#elections, { 'conclave.election.name': name })
  }

  ofShards(name: string): Attributes {
    return intern(this.#sets, { 'conclave.shards.name': name })
  }

  ofJob(group: string, handler: string): Attributes {
    return intern(this.#jobs, { 'conclave.job.group': group, 'conclave.job.handler': handler })
  }

  ofQueue(name: string): Attributes {
    return intern(this.#queues, { 'conclave.queue.name': name })
  }
}

function intern(known: Map<string, Attributes>, attributes: Record<string, string>): Attributes {
  const key = Object.values(attributes).join('/')
  if (!known.has(key) && known.size < NAMES_MAX) known.set(key, attributes)
  if (known.has(key)) return known.get(key)!
  // No name is empty.
  if (!known.has(''))
    known.set('', Object.fromEntries(Object.keys(attributes).map((name) => [name, OTHER])))
  return known.get('')!
}
