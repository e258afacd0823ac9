/** A queue as docs/reference/recipes/queue-calls.md describes it. Each method is one atomic change. */

import type { Settings } from './plans.js'

/** The arguments of a call that adds an item. */
export interface Fresh {
  readonly id: string
  readonly value: string
  readonly group: string | undefined
  readonly holds: boolean
  readonly isDelayed: boolean
}

interface Claim {
  readonly worker: string
  readonly value: string
  /** Above `attemptsMax` if the worker only has to report an earlier crash. */
  readonly attempt: number
  hasStarted?: true
  isAborted?: true
  /** What other calls have decided for the end of the claim. */
  ending?: 'cancelled' | 'overwritten'
}

interface Item {
  readonly id: string
  value: string
  group: string | undefined
  holds: boolean
  isDelayed: boolean
  isDead: boolean
  attempts: number
  keepsResult: boolean
  claim?: Claim | undefined
}

/** A call to `run` or `result` that has not returned. */
export interface Waiter {
  readonly id: string
  /** The item of a `run` that was a duplicate. */
  unsent?: Fresh | undefined
  isWatching?: true
  outcome?: string
}

export type Ending = 'ack' | 'fail' | 'reject' | 'release'

/** The state is plain JSON, so that a search can copy and compare it. */
export class QueueModel {
  readonly #settings: Settings
  /** Items and letters, in the order of their groups. */
  items: Item[] = []
  /** Ids in the order in which their items first became dead letters. */
  letterOrder: string[] = []
  remembered: Record<string, 'plain' | 'result'> = {}
  outcomes: Record<string, string> = {}
  waiters: Record<string, Waiter> = {}
  workers: string[] = []
  /** `<worker> <id>` for each crash in a last attempt that listeners have not heard of. */
  unreported: string[] = []
  isPaused = false

  constructor(settings: Settings) {
    this.#settings = settings
  }

  copy(): QueueModel {
    return Object.assign(new QueueModel(this.#settings), JSON.parse(JSON.stringify(this)))
  }

  find(id: string): Item | undefined {
    return this.items.find((item) => item.id === id)
  }

  isWaiting(id: string): boolean {
    const item = this.find(id)
    return item !== undefined && !item.isDead && !item.claim
  }

  enqueue(fresh: Fresh, keepsResult = false): string {
    const item = this.find(fresh.id)
    // In a plan, a letter gets as old as `dedupSeconds` only if that is 0.
    if (item?.isDead && !this.#settings.remembersIds)
      return item.holds ? 'failed-precondition' : this.upsert(fresh, keepsResult)
    const isFree = item ? item.claim?.ending === 'cancelled' : !this.remembered[fresh.id]
    return isFree ? this.upsert(fresh, keepsResult) : 'duplicate'
  }

  upsert(fresh: Fresh, keepsResult = false): string {
    const [{ id, value, isDelayed }, item] = [fresh, this.find(fresh.id)]
    const { group, holds } = fresh.group ? fresh : (item ?? fresh)
    const fields = { id, value, isDelayed, group, holds, attempts: 0 }
    if (item && !item.isDead && group !== item.group) return 'invalid-argument'
    const isNew = !item || item.claim?.ending === 'cancelled'
    if (this.#settings.remembersIds && (isNew || (item.isDead && !this.remembered[id])))
      this.remembered[id] = keepsResult ? 'result' : 'plain'
    delete this.outcomes[id]
    if (!item) this.items.push({ ...fields, isDead: false, keepsResult })
    else if (item.isDead) {
      if (group !== item.group) {
        this.#delete(item)
        this.items.push(item)
      }
      this.requeue(id)
      Object.assign(item, fields, { keepsResult })
    } else {
      if (isNew) this.#notify(id, 'cancelled')
      if (item.claim) item.claim.ending = 'overwritten'
      Object.assign(item, fields, { keepsResult: keepsResult || item.keepsResult })
    }
    return 'added'
  }

  replace({ id, value }: Fresh): boolean {
    if (!this.isWaiting(id)) return false
    const item = this.find(id)!
    item.value = value
    item.attempts = Math.min(item.attempts, this.#settings.attemptsMax - 1)
    return true
  }

  changeDelay({ id, isDelayed }: Fresh): boolean {
    if (this.isWaiting(id)) this.find(id)!.isDelayed = isDelayed
    return this.isWaiting(id)
  }

  cancel(id: string): boolean {
    const item = this.find(id)
    if (!item || item.isDead) return false
    if (item.claim) Object.assign(item.claim, { ending: 'cancelled', isAborted: true })
    else this.#end(item, 'cancelled')
    delete this.remembered[id]
    return true
  }

  remove(id: string): boolean {
    const item = this.find(id)
    if (!item || item.claim) return false
    if (item.isDead) this.#delete(item)
    else this.#end(item, 'cancelled', false)
    delete this.remembered[id]
    return true
  }

  purgeLetter(id: string): boolean {
    return this.find(id)?.isDead === true && this.remove(id)
  }

  requeue(id: string): boolean {
    const item = this.find(id)
    if (!item?.isDead) return false
    Object.assign(item, { isDead: false, attempts: 0 })
    if (!item.holds) this.items = [...this.items.filter((one) => one !== item), item]
    delete this.outcomes[id]
    return true
  }

  /** Begins a `run`, or with `isResult` a `result`. */
  wait(fresh: Fresh, isResult: boolean): void {
    const said = isResult ? 'added' : this.enqueue(fresh, true)
    const waiter: Waiter = { id: fresh.id, unsent: said === 'duplicate' ? fresh : undefined }
    if (said !== 'added' && said !== 'duplicate') waiter.outcome = said
    this.waiters[fresh.value] = waiter
  }

  /** Lets such a call take its next step. */
  advance(name: string): void {
    const waiter = this.waiters[name]!
    const [{ id, unsent }, item] = [waiter, this.find(waiter.id)]
    if (item?.isDead) waiter.outcome = 'item-failed'
    else if (item?.keepsResult) waiter.isWatching = true
    else if (item) item.keepsResult = true
    else if (this.outcomes[id] || !unsent) waiter.outcome = this.outcomes[id] ?? 'not-found'
    else if (this.remembered[id] === 'result') waiter.outcome = 'already-exists'
    else {
      this.upsert(unsent, true)
      waiter.unsent = undefined
    }
  }

  findClaimed(worker: string): Item | undefined {
    return this.items.find(({ claim }) => claim?.worker === worker)
  }

  listClaimable(): Item[] {
    const isFirst = (item: Item) =>
      item === this.items.find((one) => one.group === item.group && (!one.isDead || one.holds))
    return this.items.filter(
      (item) =>
        !this.isPaused &&
        this.isWaiting(item.id) &&
        !item.isDelayed &&
        (!item.group || isFirst(item)),
    )
  }

  claim(id: string, worker: string): void {
    const item = this.find(id)!
    item.claim = { worker, value: item.value, attempt: item.attempts + 1 }
  }

  isExhausted({ attempt }: Claim): boolean {
    return attempt > this.#settings.attemptsMax
  }

  /** Ends the claim of a worker. */
  settle(worker: string, how: Ending | 'crash'): void {
    const item = this.findClaimed(worker)!
    const [claim, { attemptsMax }] = [item.claim!, this.#settings]
    item.claim = undefined
    if (claim.ending === 'cancelled') this.#end(item, 'cancelled')
    if (claim.ending || how === 'release') return
    item.attempts = Math.min(claim.attempt, attemptsMax)
    if (how === 'ack') this.#end(item, claim.value)
    else if (how === 'reject' || (how === 'fail' && item.attempts === attemptsMax)) {
      if (this.isExhausted(claim)) this.unreported.push(`${worker} ${item.id}`)
      this.#makeLetter(item)
    }
  }

  /** @param mayCount false to take back an attempt whose handler has not started. */
  crash(worker: string, mayCount: boolean): void {
    const claim = this.findClaimed(worker)?.claim
    if (claim) this.settle(worker, claim.hasStarted || mayCount ? 'crash' : 'release')
    this.workers = this.workers.filter((one) => one !== worker)
    this.unreported = this.unreported.filter((one) => !one.startsWith(`${worker} `))
  }

  /** Describes an id as `Queue.get` and the signal of its handler show it. */
  describe(id: string): string {
    const [item, outcome] = [this.find(id), this.outcomes[id]]
    if (!item) return outcome?.startsWith('value') ? `done ${outcome}` : 'none'
    const { isDead, claim, isDelayed, value, group } = item
    const state = isDead ? 'dead' : claim ? 'inflight' : isDelayed ? 'delayed' : 'ready'
    return `${state} ${value} in ${group}${claim?.isAborted ? ', aborted' : ''}`
  }

  #makeLetter(item: Item): void {
    item.isDead = true
    if (!this.letterOrder.includes(item.id)) this.letterOrder.push(item.id)
    if (this.#settings.dropsDead && !item.holds) this.#delete(item)
    if (item.keepsResult) this.outcomes[item.id] = 'item-failed'
    this.#notify(item.id, 'item-failed')
  }

  #end(item: Item, outcome: string, isKept = this.#settings.keepsDone): void {
    this.#delete(item)
    if (isKept || item.keepsResult) this.outcomes[item.id] = outcome
    this.#notify(item.id, outcome)
  }

  #delete({ id }: Item): void {
    this.items = this.items.filter((item) => item.id !== id)
    this.letterOrder = this.letterOrder.filter((one) => one !== id)
  }

  #notify(id: string, outcome: string): void {
    for (const waiter of Object.values(this.waiters))
      if (waiter.id === id && waiter.isWatching) waiter.outcome ??= outcome
  }
}
