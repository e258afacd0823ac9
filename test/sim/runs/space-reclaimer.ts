/**
 * Simulates an operator who reclaims space when the database is full: compacts the store, disarms
 * the alarm, and deletes keys if that is not enough.
 */

import { type Client, ConclaveError } from '../../../client/index.js'
import { AlarmAction, AlarmType, DeleteRangeRequest } from '../../../client/wire/generated/rpc.js'
import { Maintenance } from '../../../client/wire/methods.js'
import type { Recorder } from '../../checkers/recorder.js'
import type { Fleet } from './fleet.js'
import { isReadable } from './membership-view.js'

/** Interval of the checks in milliseconds. */
const CHECK_INTERVAL_MS = 2_000
const REQUEST_MS = 3_000
/** Number of consecutive checks with an alarm after which keys are deleted. */
const CHECKS_MAX = 2
/** Prefixes of keys that may be deleted: those of registers, lists, bursts and so on. */
const PREFIXES = ['l', 'p', 'r', 't', 'x']

/** Reclaims space while an alarm is raised. */
export class SpaceReclaimer {
  readonly #fleet: Fleet
  readonly #recorder: Recorder
  readonly #onCrash: (error: unknown) => void
  #stopped = false
  #isReclaiming = false
  /** Number of consecutive checks with an alarm. */
  #checksWithAlarm = 0

  constructor(fleet: Fleet, recorder: Recorder, onCrash: (error: unknown) => void) {
    this.#fleet = fleet
    this.#recorder = recorder
    this.#onCrash = onCrash
  }

  /** Starts checking for alarms. */
  begin(): void {
    this.#fleet.simulation.clock.after(CHECK_INTERVAL_MS, () => {
      if (this.#stopped) return
      if (!this.hasAlarm) this.#checksWithAlarm = 0
      else if (!this.#isReclaiming) void this.#reclaim()
      this.begin()
    })
  }

  stop(): void {
    this.#stopped = true
  }

  /** Whether a NOSPACE alarm is active on any member. */
  get hasAlarm(): boolean {
    return this.#fleet.machines.some(({ machine: { member } }) => {
      return member && isReadable(member) && member.machine.alarms.isActive(AlarmType.NOSPACE)
    })
  }

  async #reclaim(): Promise<void> {
    this.#isReclaiming = true
    const client = this.#fleet.operatorClient()
    try {
      if (++this.#checksWithAlarm > CHECKS_MAX) await this.#delete(client)
      await this.#compact(client)
      await this.#disarm(client)
    } catch (error) {
      this.#onCrash(error)
    } finally {
      client.close()
      this.#isReclaiming = false
    }
  }

  async #delete(client: Client): Promise<void> {
    for (const prefix of PREFIXES) {
      const request = DeleteRangeRequest.create({
        key: Buffer.from(`${prefix}/`),
        rangeEnd: Buffer.from(`${prefix}0`),
      })
      const operator = { process: 'operator', client }
      const call = { kind: 'deleteRange', request } as const
      await this.#recorder.perform(operator, call, { timeoutMs: REQUEST_MS })
    }
  }

  async #compact(client: Client): Promise<void> {
    const revisions = this.#fleet.memberMachines.map(({ machine: { member } }) =>
      member && isReadable(member) ? member.machine.store.revision : 0,
    )
    const revision = Math.max(...revisions)
    await ignoreClientErrors(() => client.kv.compact(revision, { timeoutMs: REQUEST_MS }))
  }

  /** Disarms all alarms, like `etcdctl alarm disarm`, including those of removed members. */
  async #disarm(client: Client): Promise<void> {
    const options = { timeoutMs: REQUEST_MS }
    const list = { action: AlarmAction.GET, memberID: 0n, alarm: AlarmType.NONE }
    const raised = await ignoreClientErrors(() => client.rpc(Maintenance.alarm, list, options))
    for (const { memberID, alarm } of raised?.alarms ?? []) {
      const request = { action: AlarmAction.DEACTIVATE, memberID, alarm }
      await ignoreClientErrors(() => client.rpc(Maintenance.alarm, request, options))
      this.#fleet.simulation.log.add('operator', `disarm ${memberID.toString(16)}`)
    }
  }
}

/** Sends a request. Returns undefined if it fails. */
async function ignoreClientErrors<T>(request: () => Promise<T>): Promise<T | undefined> {
  try {
    return await request()
  } catch (error) {
    if (!(error instanceof ConclaveError)) throw error
    return undefined
  }
}
