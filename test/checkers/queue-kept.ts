/** Checks the finished items of one queue against `keep.done.count`: Q14 in queue-rules.ts. */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { ItemEvent } from './queue-history.js'
import type { ReportViolation } from './queue-record.js'

/** Checks Q14. All producers and consumers must have the same option `keep`. */
export function checkKeptItems(
  name: string,
  events: readonly ModelEvent[],
  history: readonly ItemEvent[],
  report: ReportViolation,
): void {
  const count = history[0]?.record.terms?.keep?.done?.count
  if (count === undefined) return
  const prefix = `${name}/done/`
  const puts: { id: string; revision: number; state: string }[] = []
  for (const { type, kv, revision } of events.filter((one) => one.kv.key.startsWith(prefix))) {
    const id = kv.key.slice(prefix.length)
    if (type === EventType.PUT)
      puts.push({ id, revision, state: JSON.parse(Buffer.from(kv.value).toString()).state })
    // A new item with the same id replaces the finished one.
    else if (!history.some((one) => one.id === id && one.revision === revision)) {
      const own = puts.findLast((one) => one.id === id)!
      const { length } = puts.filter((one) => one !== own && one.revision >= own.revision)
      if (length < count)
        report('Q14', id, `was deleted at revision ${revision} after only ${length} later items`)
    }
  }
  for (const { id, kind, revision } of history) {
    if (kind !== 'acked' && kind !== 'removed') continue
    const state = kind === 'acked' ? 'done' : 'cancelled'
    if (!puts.some((one) => one.id === id && one.revision === revision && one.state === state))
      report('Q14', id, `was not kept as ${state} at revision ${revision}`)
  }
}
