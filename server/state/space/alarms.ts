/**
 * The replicated alarms, in the table `alarm`. Members raise NOSPACE or CORRUPT. While an alarm is
 * active, all members reject the commands that it forbids.
 */

import { AlarmMember, AlarmType } from '../../../client/wire/generated/rpc.js'
import type { Backend } from '../../storage/backend.js'
import { compareIds, idKey } from '../id-key.js'

const TABLE = 'alarm'

function alarmKey({ alarm, memberID }: AlarmMember): string {
  return idKey(BigInt(alarm)) + idKey(memberID)
}

/** The set of raised alarms. Only applied commands change it. */
export class Alarms {
  readonly #backend: Backend
  readonly #raised = new Map<string, AlarmMember>()

  constructor(backend: Backend) {
    this.#backend = backend
    for (const [key, bytes] of backend.entries(TABLE))
      this.#raised.set(key, AlarmMember.decode(bytes))
  }

  /** Returns the raised alarms of a kind, or all for NONE, sorted by kind and member. */
  get(alarm: AlarmType): AlarmMember[] {
    const all = [...this.#raised.values()]
    const wanted = alarm === AlarmType.NONE ? all : all.filter((raised) => raised.alarm === alarm)
    return wanted.sort((a, b) => a.alarm - b.alarm || compareIds(a.memberID, b.memberID))
  }

  /** Whether any member has raised an alarm of this kind. */
  isActive(alarm: AlarmType): boolean {
    for (const raised of this.#raised.values()) if (raised.alarm === alarm) return true
    return false
  }

  /** Raises an alarm and returns it, even if it was already raised. NONE has no effect. */
  activate(alarm: AlarmMember): AlarmMember | undefined {
    if (alarm.alarm === AlarmType.NONE) return undefined
    const key = alarmKey(alarm)
    if (!this.#raised.has(key)) {
      this.#raised.set(key, alarm)
      this.#backend.put(TABLE, key, AlarmMember.encode(alarm).finish())
    }
    return alarm
  }

  /** Disarms an alarm and returns it. Returns undefined if it was not raised. */
  deactivate(alarm: AlarmMember): AlarmMember | undefined {
    const key = alarmKey(alarm)
    if (!this.#raised.delete(key)) return undefined
    this.#backend.delete(TABLE, key)
    return alarm
  }
}
