/**
 * Groups whose members join, update and leave while observers record the changes. Some members
 * share an id.
 */

import { ConclaveError } from '../../../client/index.js'
import { GroupMembership, SessionSource } from '../../../recipes/index.js'
import type {
  GroupMemberRecord,
  GroupObserverRecord,
  ObservedGroupChange,
} from '../../checkers/group-record.js'
import type { SeededRandom } from '../random.js'
import type { TrackedWatcher } from './material.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const STAY_MS_MAX = 8_000
const JOIN_MS_MAX = 10_000
const UPDATES_MAX = 3
/** Probability that a member leaves for good, after which its key must not reappear. */
const RETIRE_PROBABILITY = 0.05

/** A record that is still being written. */
type Mutable<T> = { -readonly [Field in keyof T]: T[Field] }

/** Observes one group until the workloads end. */
class GroupObserver implements TrackedWatcher {
  readonly name: string
  readonly #group: GroupMembership<string>
  readonly #view: Mutable<GroupObserverRecord>
  #revision = 0

  constructor(worker: Worker, name: string) {
    this.name = `observer of ${name} in ${worker.process}`
    this.#group = new GroupMembership<string>(worker.client, name)
    const news: ObservedGroupChange[] = []
    this.#view = { process: worker.process, name, first: undefined, news, last: undefined }
    worker.material.groups.views.push(this.#view)
    for (const type of ['join', 'leave', 'update'] as const)
      this.#group.on(type, ({ member: { id }, revision, synthetic }) => {
        this.#revision = revision
        news.push({ type, id, revision, synthetic })
      })
  }

  hasReached(revision: number): boolean {
    return this.#view.first === undefined || this.#revision >= revision
  }

  /** Makes a consistent read, which brings the observer up to the current revision. */
  requestProgress(): void {
    if (this.#view.first === undefined) return
    const reading = this.#group.ready().then(async () => {
      await this.#group.members({ consistent: true })
      this.#revision = this.#group.revision
    })
    reading.catch(() => {})
  }

  cancelFuture(): void {}

  /** Records changes until the signal is aborted. */
  async observe(signal: AbortSignal): Promise<void> {
    const list = () => {
      const { revision } = this.#group
      return { revision, ids: this.#group.members().map(({ id }) => id) }
    }
    try {
      await this.#group.ready({ signal })
      this.#view.first = list()
      // The callback runs synchronously, because the client is closed right after the signal.
      await waitForAbort(signal, () => {
        this.#view.last = list()
      })
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
    } finally {
      await this.#group.close()
    }
  }
}

class Groups implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #sessions: SessionSource
  readonly #observedGroups = new Set<string>()
  #runningMember: Promise<void> | undefined
  #isRetired = false

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    const { leaseTtlSecondsMin, leaseTtlSecondsMax } = worker.plan
    const ttlSeconds = random.between(leaseTtlSecondsMin, leaseTtlSecondsMax)
    this.#sessions = new SessionSource(worker.client, { ttlSeconds })
    worker.trackUntilStop(this.#closeAtTheEnd())
  }

  async step(): Promise<void> {
    const name = `team/${this.#random.between(1, this.#worker.plan.locks)}`
    if (!this.#observedGroups.has(name) && this.#random.chance(0.3)) {
      this.#observedGroups.add(name)
      this.#worker.trackUntilClose(this.#observeGroup(name))
    } else if (this.#runningMember === undefined && !this.#isRetired) {
      this.#isRetired = this.#random.chance(RETIRE_PROBABILITY)
      this.#runningMember = this.#runMember(name).finally(() => {
        this.#runningMember = undefined
      })
      this.#worker.trackUntilStop(this.#runningMember)
    }
  }

  async #closeAtTheEnd(): Promise<void> {
    await waitForAbort(this.#worker.stopping)
    await this.#runningMember
    await this.#sessions.close()
  }

  async #observeGroup(name: string): Promise<void> {
    const { closing, material } = this.#worker
    const observer = new GroupObserver(this.#worker, name)
    material.watchers.add(observer)
    await observer.observe(closing).finally(() => material.watchers.delete(observer))
  }

  async #runMember(name: string): Promise<void> {
    const { client, process, recorder, material, stopping } = this.#worker
    const isAlone = this.#random.chance(0.7)
    const memberId = isAlone ? process : 'anybody'
    const takeOver = this.#random.chance(0.3)
    const options = { memberId, sessions: this.#sessions, takeOver }
    const group = new GroupMembership<string>(client, name, options)
    const present: GroupMemberRecord['present'][number][] = []
    const key = `${name}/${memberId}`
    const asked = recorder.nextMoment()
    const stay: Mutable<GroupMemberRecord> = {
      process,
      key,
      isAlone,
      asked,
      present,
      left: undefined,
    }
    material.groups.stays.push(stay)
    group.on('present', ({ fencingToken: token }) => {
      present.push({ moment: recorder.nextMoment(), token })
    })
    try {
      await this.#joinAndUpdate(group, stopping)
    } finally {
      await group.close().then(
        () => {
          stay.left = recorder.nextMoment()
        },
        (error: unknown) => {
          if (!(error instanceof ConclaveError)) throw error
        },
      )
    }
  }

  /** Joins a group and updates the member's data several times. */
  async #joinAndUpdate(group: GroupMembership<string>, signal: AbortSignal): Promise<void> {
    const timeoutMs = this.#random.between(100, JOIN_MS_MAX)
    try {
      await group.join(this.#worker.createUniqueName(), { signal, timeoutMs })
      for (let i = this.#random.between(0, UPDATES_MAX); i >= 0 && !signal.aborted; i--) {
        await this.#worker.sleep(this.#random.between(0, STAY_MS_MAX / UPDATES_MAX))
        await group.update(this.#worker.createUniqueName(), { signal, timeoutMs })
      }
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
    }
  }
}

/** Resolves when the signal is aborted. `last` runs synchronously at that moment. */
function waitForAbort(signal: AbortSignal, last: () => void = () => {}): Promise<void> {
  return new Promise((resolve) => {
    const finish = () => {
      last()
      resolve()
    }
    if (signal.aborted) finish()
    else signal.addEventListener('abort', finish, { once: true })
  })
}

/** Group membership. */
export const groups: WorkloadRow = {
  usualWeight: 2,
  make: (worker, random) => new Groups(worker, random),
}
