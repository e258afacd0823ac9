/** Model of a cluster's alarms: a set of (member, kind) pairs that follows from the log. */

import {
  AlarmAction,
  type AlarmMember,
  type AlarmRequest,
  AlarmType,
} from '../../client/wire/generated/rpc.js'

/** The raised alarms. */
export class AlarmModel {
  #raised: AlarmMember[] = []

  /** Whether any member has raised an alarm of this kind. */
  isActive(alarm: AlarmType): boolean {
    return this.#raised.some((raised) => raised.alarm === alarm)
  }

  /** Executes a request and returns the alarms that it affects. */
  run({ action, memberID, alarm }: AlarmRequest): AlarmMember[] {
    if (action === AlarmAction.GET) return this.#list(alarm)
    const raised = this.#raised.some((each) => each.memberID === memberID && each.alarm === alarm)
    if (action === AlarmAction.ACTIVATE) {
      if (alarm === AlarmType.NONE) return []
      if (!raised) this.#raised.push({ memberID, alarm })
      return [{ memberID, alarm }]
    }
    this.#raised = this.#raised.filter((each) => each.memberID !== memberID || each.alarm !== alarm)
    return raised ? [{ memberID, alarm }] : []
  }

  /** Lists the raised alarms of one kind, or of all kinds for NONE, sorted by kind and member. */
  #list(alarm: AlarmType): AlarmMember[] {
    const wanted = this.#raised.filter((each) => alarm === AlarmType.NONE || each.alarm === alarm)
    return wanted.sort((a, b) => a.alarm - b.alarm || (a.memberID < b.memberID ? -1 : 1))
  }
}
