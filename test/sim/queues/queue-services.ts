/**
 * Kills, closes, pauses and cuts off the services of a queue, most often its dispatcher. After the
 * faults, the services that are left must end every item and settle every call.
 */

import { type Client, ConclaveError, op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { Queue } from '../../../recipes/index.js'
import { getKeyValues } from '../../../recipes/queue/store/responses.js'
import type { Violation } from '../../checkers/operation.js'
import type { EpisodeContext, Episodes } from '../faults/episodes.js'
import { directionsBetween } from '../faults/link-cuts.js'
import type { QueuePlan } from '../plans/plan.js'
import type { Fleet } from '../runs/fleet.js'
import type { ServiceEnvironment, Services } from '../runs/services.js'
import { QueueService, SERVICE_QUEUE } from './queue-service.js'

const FAULTS = { kill: 3, pause: 3, cut: 3, close: 2 }
/** Time without faults in which an item must end or a call must settle, in milliseconds. */
const STALL_MS = 30_000
const CHECK_MS = 500
/** Mean time until a service that has ended has a successor, in milliseconds. */
const RESTART_MS = 500
/** The folders that are empty once all items have ended and no dead letter is left. */
const ITEM_FOLDERS = ['v2', 'live/item', 'at', 'value', 'active', 'waiting', 'status/group']

/** The services of a run. */
export class QueueServices implements Services {
  /** Number of faults by kind and role, such as `killDispatcher`. */
  readonly counts: Record<string, number> = {}
  readonly #fleet: Fleet
  readonly #environment: ServiceEnvironment<QueuePlan>
  readonly #running = new Set<QueueService>()
  #startCount = 0

  constructor(fleet: Fleet, environment: ServiceEnvironment<QueuePlan>) {
    this.#fleet = fleet
    this.#environment = environment
    for (let i = 0; i < environment.plan.services; i++) this.#start()
  }

  beginFaults(episodes: Episodes): void {
    episodes.begin('queueService', this.#environment.plan.faults, (context) =>
      this.#injectFault(context),
    )
  }

  /** Injects and undoes one fault. */
  async #injectFault(context: EpisodeContext): Promise<void> {
    const { random } = context
    const dispatcher = await this.#findDispatcher()
    if (!context.isActive || this.#running.size === 0) return
    // Workers need time to elect the next one.
    if (dispatcher === undefined && random.chance(0.8)) return
    const service = dispatcher && random.chance(0.7) ? dispatcher : random.pick([...this.#running])
    const [{ process }, fault] = [service, random.weighted(FAULTS)]
    if (process.isPaused) return
    const kind = fault + (service === dispatcher ? 'Dispatcher' : 'Worker')
    this.counts[kind] = (this.counts[kind] ?? 0) + 1
    context.log(process.name, kind)
    if (fault === 'pause') {
      process.pause()
      await context.waitDuration()
      process.resume()
    } else if (fault === 'cut') {
      const { cuts, machines } = this.#fleet
      const losesOnlyResponses = random.chance(0.3)
      const links = directionsBetween(
        [process.name],
        machines.map(({ name }) => name),
      ).filter(({ to }) => !losesOnlyResponses || to === process.name)
      cuts.cut(links)
      await context.waitDuration()
      cuts.heal(links)
    } else {
      this.#running.delete(service)
      if (fault === 'kill') process.kill()
      await Promise.all([
        fault === 'close' && service.close(),
        context.wait(context.drawMs(RESTART_MS)),
      ])
      this.#start()
    }
  }

  /**
   * Waits until the queue is empty, and keeps no more finished items than it should. An operator only
   * ends a pause, and purges dead letters, which may hold groups.
   */
  async checkProgress(): Promise<Violation | undefined> {
    const {
      simulation: { clock },
      endpoints,
    } = this.#environment
    const { memberMachines, membership } = this.#fleet
    const knowsVoter = memberMachines.some(
      ({ isUp, memberId, machine }) =>
        isUp && membership.voters.includes(memberId!) && endpoints.includes(machine.clientUrl),
    )
    if (!knowsVoter) return undefined
    const client = this.#fleet.operatorClient()
    let left: string[] | undefined
    for (let endMs = clock.now() + STALL_MS; clock.now() < endMs; await sleep(clock, CHECK_MS)) {
      const found = await this.#listUnfinished(client).catch(ignoreClusterError)
      if (found === undefined || (left && found.length >= left.length)) continue
      ;[left, endMs] = [found, clock.now() + STALL_MS]
      if (left.length === 0) break
    }
    client.close()
    if (left?.length === 0) return undefined
    return {
      rule: 'queue progress',
      message: `no progress in ${STALL_MS} ms with ${left?.slice(0, 20).join(', ')}`,
    }
  }

  /** Kills all services. */
  stop(): void {
    for (const { process } of this.#running) process.kill()
  }

  #start(): void {
    this.#running.add(new QueueService(`q${++this.#startCount}`, this.#environment))
  }

  async #listUnfinished(client: Client): Promise<string[]> {
    const calls = [...this.#running].flatMap(({ calls }) => [...calls])
    const queue = new Queue(client, SERVICE_QUEUE)
    await Promise.all([queue.dead.purgeAll(), queue.resume()])
    const { kvs } = await client.kv.getAll(`${SERVICE_QUEUE}/done/`, { keysOnly: true })
    const surplus = kvs.slice(this.#environment.plan.keptCount)
    const reads = ITEM_FOLDERS.map((folder) =>
      op.get({ prefix: `${SERVICE_QUEUE}/${folder}/` }, { keysOnly: true }),
    )
    const { responses } = await client
      .txn()
      .then(...reads)
      .commit()
    return [
      ...[...responses.flatMap(getKeyValues), ...surplus].map(({ keyString }) => keyString),
      ...calls,
    ]
  }

  async #findDispatcher(): Promise<QueueService | undefined> {
    const { leader } = this.#fleet
    const client = this.#fleet.operatorClient(leader && [leader.machine.clientUrl])
    const read = (key: string) =>
      client.kv
        .get(`${SERVICE_QUEUE}/${key}`, { serializable: true, timeoutMs: 500 })
        .catch(ignoreClusterError)
    const role = await read('control/dispatcher')
    const report = role && (await read(`status/worker/${role.text()}`))
    client.close()
    const owner = report && JSON.parse(report.text()).owner
    return [...this.#running].find(({ process }) => process.name === owner)
  }
}

function ignoreClusterError(error: unknown): undefined {
  if (!(error instanceof ConclaveError)) throw error
}
