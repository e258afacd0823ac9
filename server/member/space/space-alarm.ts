/** Raises the NOSPACE alarm when the database or the heap has reached its quota. */

import type { Log } from '../../../client/host/log.js'
import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { Command } from '../../../client/wire/generated/command.js'
import { AlarmAction, AlarmType } from '../../../client/wire/generated/rpc.js'
import type { StateMachine } from '../../state/machine.js'
import type { CostlyRequest } from '../../state/space/quota.js'

/** Options for {@link SpaceAlarm}. */
export interface SpaceAlarmOptions {
  readonly log: Log
  readonly selfId: bigint
  readonly machine: () => StateMachine
  /** Whether a retention is set, so that the leader does not compact to make room. */
  readonly hasRetention: () => boolean
  readonly propose: (command: Init<Command>) => Promise<unknown>
}

/** The NOSPACE alarm of one member. */
export class SpaceAlarm {
  readonly #options: SpaceAlarmOptions
  /** Whether a proposal for the alarm is in progress. */
  #isRaising = false
  #wasRaisedHere = false

  constructor(options: SpaceAlarmOptions) {
    this.#options = options
  }

  /**
   * Whether this member has raised the alarm since it started, and the alarm has not been disarmed.
   */
  get wasRaisedHere(): boolean {
    return this.#wasRaisedHere
  }

  /** Records that the alarm was disarmed. */
  onDisarmed(): void {
    if (!this.#isRaising) this.#wasRaisedHere = false
  }

  /**
   * Checks that the quotas have room for a command. Raises the alarm if not.
   *
   * @throws {RpcError} `noSpace`
   */
  assertRoomFor(command: CostlyRequest): void {
    if (this.#options.machine().hasRoomFor(command)) return
    this.raise()
    throw etcdErrors.noSpace.error()
  }

  /** Raises the alarm, unless it is active or being raised. */
  raise(): void {
    const { log, selfId, machine, hasRetention, propose } = this.#options
    if (this.#isRaising || machine().alarms.isActive(AlarmType.NOSPACE)) return
    this.#isRaising = true
    this.#wasRaisedHere = true
    const { isMemoryFull, quota, heapQuota, store, lessor } = machine()
    const deletion = hasRetention()
      ? 'delete keys and then run `conclave compaction <revision>`'
      : 'delete keys'
    if (isMemoryFull)
      log.warn('keys and leases fill the memory, refusing writes until there is space', {
        heapQuotaBytes: heapQuota.bytesMax,
        keys: store.keyCount,
        leases: lessor.size,
        remedy: `${deletion}, revoke leases, or restart the members with a larger heap`,
      })
    else
      log.warn('the database has reached its quota, refusing writes until there is space', {
        quotaBytes: quota.bytesMax,
        remedy: `${deletion}, or raise --quota-backend-bytes`,
      })
    const onSettled = (): void => {
      this.#isRaising = false
    }
    void propose({
      alarm: { action: AlarmAction.ACTIVATE, memberID: selfId, alarm: AlarmType.NOSPACE },
    }).then(onSettled, onSettled)
  }
}
