/** Checks the values of the items of one queue against its upserts: Q12 in queue-rules.ts. */

import type { ItemEvent } from './queue-history.js'
import type { DeliveryRecord, ReportViolation, UpsertRecord } from './queue-record.js'

/** Checks Q12. */
export function checkValues(
  events: readonly ItemEvent[],
  upserts: readonly UpsertRecord[],
  deliveries: readonly DeliveryRecord[],
  report: ReportViolation,
): void {
  const findClaim = (id: string, token: number) =>
    events.find((one) => one.id === id && one.revision === token)
  for (const { id, value, isDone } of upserts) {
    const { length } = events.filter(
      (one) => one.id === id && one.value === value && (one.kind === 'created' || one.isOverwrite),
    )
    if (length > 1 || (isDone && length === 0))
      report('Q12', id, `got the value ${value} ${length} times`)
  }
  for (const event of events) {
    const { id, kind, token, value, revision } = event
    if (event.isOverwrite && !hasUpsertedValue(event, upserts))
      report('Q12', id, `got the value ${value} at revision ${revision} without an upsert`)
    if ((kind === 'acked' || kind === 'dead') && findClaim(id, token)?.value !== value)
      report('Q12', id, `ended at revision ${revision} before its value ${value} was delivered`)
  }
  for (const { id, token, value } of deliveries)
    if (value !== undefined && findClaim(id, token)?.value !== value)
      report('Q12', id, `was delivered with the value ${value}, which claim ${token} did not have`)
}

/** Whether an item has its value from one of these upserts. */
export function hasUpsertedValue(
  { id, value }: ItemEvent,
  upserts: readonly UpsertRecord[],
): boolean {
  return upserts.some((one) => one.id === id && one.value === value)
}
