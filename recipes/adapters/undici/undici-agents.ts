/**
 * One undici agent for each instance, closed when the instance leaves. A shared agent would keep
 * the connections of departed instances, and early versions of undici 7 keep their pools forever.
 */

import { Agent, type Dispatcher } from 'undici'
import { hasSameAddress, type Instance } from '../../registry/instance.js'
import type { Service } from '../../registry/service.js'

/** The agents of a service, by the id of their instance. */
type Agents = Map<string, { readonly agent: Agent; readonly instance: Instance }>

/** The agents of one dispatcher. */
export class InstanceAgents {
  readonly #onDrain: (origin: URL) => void
  readonly #byService = new WeakMap<Service, Agents>()
  /** All agents, including those that are still finishing their requests. */
  readonly #open = new Set<Agent>()

  constructor(onDrain: (origin: URL) => void) {
    this.#onDrain = onDrain
  }

  /** Agents that have not finished closing. */
  get all(): Dispatcher[] {
    return [...this.#open]
  }

  /** Returns the agent for an instance of the service, which must be open. */
  get(service: Service, instance: Instance): Dispatcher {
    const agents = this.#byService.get(service) ?? this.#follow(service)
    let agent = agents.get(instance.id)?.agent
    if (agent === undefined) {
      agent = new Agent()
      agent.on('drain', this.#onDrain)
      agents.set(instance.id, { agent, instance })
      this.#open.add(agent)
    }
    return agent
  }

  #follow(service: Service): Agents {
    const agents: Agents = new Map()
    this.#byService.set(service, agents)
    const retire = (id: string): void => {
      const agent = agents.get(id)?.agent
      if (agent === undefined) return
      agents.delete(id)
      const forget = () => this.#open.delete(agent)
      agent.close().then(forget, forget)
    }
    service.on('down', ({ id }) => retire(id))
    service.on('change', (instance) => {
      const before = agents.get(instance.id)?.instance ?? instance
      // Idle connections would delay the shutdown of an instance that drains.
      if (instance.status !== 'up' || !hasSameAddress(before, instance)) retire(instance.id)
    })
    service.onClose(() => {
      for (const id of agents.keys()) retire(id)
    })
    return agents
  }
}
