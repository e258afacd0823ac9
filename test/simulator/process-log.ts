/** The log of a simulated process: lines of level info and above are added to the event log. */

import type { Log, LogFields } from '../../client/host/log.js'
import type { EventLog } from './event-log.js'
import type { SimClock } from './sim-clock.js'

/** Creates a log for `subject`. It logs nothing once the process has ended. */
export function createProcessLog(
  events: EventLog,
  subject: string,
  clock: SimClock,
  fields: LogFields = {},
): Log {
  const log =
    (level: string) =>
    (message: string, more: LogFields = {}): void => {
      if (!clock.hasEnded)
        events.add(subject, `${level} ${message}${fieldText({ ...fields, ...more })}`)
    }
  return {
    debug() {},
    info: log('info'),
    warn: log('warn'),
    error: log('error'),
    child: (more) => createProcessLog(events, subject, clock, { ...fields, ...more }),
  }
}

function fieldText(fields: LogFields): string {
  return Object.entries(fields)
    .map(([name, value]) => ` ${name}=${valueText(value)}`)
    .join('')
}

function valueText(value: unknown): string {
  if (value instanceof Error) return value.message
  if (typeof value !== 'object' || value === null) return String(value)
  return JSON.stringify(value, (_, inner) => (typeof inner === 'bigint' ? String(inner) : inner))
}
