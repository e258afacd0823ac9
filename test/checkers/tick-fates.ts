/**
 * Checks that the store accounts for every due tick of every cron group.
 *
 * | rule | violated if |
 * | --- | --- |
 * | unaccounted tick | a counter passes a tick that is not paused, and the same revision stores neither its run nor a series with it |
 * | unaccounted run | a run ends, and the same revision stores neither its history nor a series with it |
 */

import { EventType } from '../../client/wire/generated/kv.js'
import { listPeriods } from '../../recipes/cron/store/pause-record.js'
import { createTicks, excludePeriods } from '../../recipes/cron/store/ticks.js'
import type { ModelEvent } from '../support/model/model.js'
import type { Violation } from './operation.js'

const KEY = /^((?:.*\/)?cron\/[^/]+)\/(jobs|paused|states|open|history)\/(([^/@]*)[^/]*)\/?(.*)$/

interface Write {
  readonly group: string
  readonly kind: string
  readonly job: string
  readonly key: string
  /** Undefined for a deletion. */
  // biome-ignore lint/suspicious/noExplicitAny: records of several kinds
  readonly value: any
}

/** Checks the events of a store, from its first revision. @returns the violations. */
export function checkTickFates(events: readonly ModelEvent[]): Violation[] {
  const stored = new Map<string, Write['value']>()
  const found: Violation[] = []
  for (const [revision, writes] of groupWrites(events)) {
    const isNamed = ({ group, job }: Write, kind: string, tickMs: number) =>
      writes.some(
        ({ value, ...one }) =>
          one.group === group &&
          one.job === job &&
          ((one.kind === kind && value?.scheduledMs === tickMs) ||
            (one.kind === 'history' && value?.fromMs <= tickMs && tickMs <= value.toMs)),
      )
    for (const write of writes) {
      const { group, kind, job: name, key, value } = write
      const [job, before] = [stored.get(`${group}/jobs/${name}`), stored.get(key)]
      const report = (what: string, tickMs: number) =>
        found.push({
          rule: `cron: unaccounted ${what}`,
          message: `revision ${revision} changes ${key}, and says nothing of the tick ${tickMs}`,
        })
      const isRemoved = !job || writes.some((one) => one.kind === 'jobs' && one.job === name)
      if (isRemoved || job.historyMax === 0 || job.nodes === 'all') continue
      if (kind === 'open' && value === undefined && !isNamed(write, 'history', before.scheduledMs))
        if (before.scheduledMs > job.sinceMs)
          // The run of a removed job leaves no history in a new job with its name.
          report('run', before.scheduledMs)
      if (kind !== 'states' || value === undefined) continue
      const pauses = [name, '@group'].flatMap((one) => stored.get(`${group}/paused/${one}`) ?? [])
      const ticks = excludePeriods(createTicks(job), pauses.flatMap(listPeriods))
      let tickMs = ticks.next(Math.max(job.sinceMs, before?.lastMs ?? 0))
      for (; tickMs !== undefined && tickMs <= value.lastMs; tickMs = ticks.next(tickMs))
        if (!isNamed(write, 'open', tickMs)) report('tick', tickMs)
    }
    for (const { key, value } of writes) stored.set(key, value)
  }
  return found
}

function groupWrites(events: readonly ModelEvent[]): Map<number, Write[]> {
  const all = new Map<number, Write[]>()
  for (const { type, kv, revision } of events) {
    const [key, group = '', kind = '', , job = ''] = KEY.exec(kv.key) ?? []
    if (key === undefined) continue
    const value = type === EventType.PUT ? JSON.parse(Buffer.from(kv.value).toString()) : undefined
    if (!all.has(revision)) all.set(revision, [])
    all.get(revision)!.push({ group, kind, job, key, value })
  }
  return all
}
