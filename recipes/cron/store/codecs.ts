/**
 * The stored forms of jobs and open runs, which all releases share. No other file knows them.
 *
 * A record has `timeoutMs` for `handlerTimeoutMs`, an object `retry` for the retry options, and the
 * values of `overlap` and `recover` in camel case.
 *
 * A default that has changed is stored as the options that mean the same, so every release obeys it.
 * A record without those options has the first default: `catchUp: 'skip'`, a window of a day for
 * `catchUp: 'all'`, and `recover: 'mark-lost'`.
 */

import { json } from '../../../client/index.js'
import { omitUndefined } from '../../../client/internal.js'
import { hideOldSecrets, markHidden } from '../../core/stored-secrets.js'
import { type CronJob, DEFAULTS, getRecover, hasDefaultCatchUp, type JobRecord } from './job.js'
import type { OpenRunRecord } from './records.js'

type Fields = Record<string, unknown>

/** The values of `overlap` and `recover` that are stored in another spelling. */
const STORED_VALUES = new Map<unknown, string>([
  ['buffer-one', 'bufferOne'],
  ['buffer-all', 'bufferAll'],
  ['cancel-other', 'cancelOther'],
  ['terminate-other', 'terminateOther'],
  ['mark-lost', 'markLost'],
])
const OPTION_VALUES = new Map<unknown, unknown>([...STORED_VALUES].map(([a, b]) => [b, a]))
const RETRY_OPTIONS = new Set(['attemptsMax', 'backoffMinMs', 'backoffMaxMs'])
/** The stored form of the default, since a record without a policy means `skip`. */
const DEFAULT_CATCH_UP = { catchUp: 'all', windowMs: 60_000, graceMs: 86_400_000 }

/** The stored `windowMs` of `catchUp: 'all'` without a window. */
const NO_WINDOW_MS = Number.MAX_SAFE_INTEGER

const fieldsCodec = json<Fields>()

/** Converts between the record of a job and its stored text. */
export const jobCodec = {
  encode: (job: JobRecord): string => JSON.stringify(toStoredJob(job)),
  decode(value: Uint8Array): JobRecord {
    const job: Fields = {}
    const stored = fieldsCodec.decode(value)
    const isDefault = Object.entries(DEFAULT_CATCH_UP).every(([name, one]) => stored[name] === one)
    for (const [name, field] of Object.entries(stored)) {
      if (isDefault && Object.hasOwn(DEFAULT_CATCH_UP, name)) continue
      if (name === 'retry') Object.assign(job, toRetryOptions(field as Fields))
      else if (name === 'timeoutMs') job['handlerTimeoutMs'] = field
      else job[name] = isSpelled(name) ? (OPTION_VALUES.get(field) ?? field) : field
    }
    if (!isDefault && hasDefaultCatchUp(job as unknown as JobRecord)) job['catchUp'] = 'skip'
    if (job['catchUp'] === 'all') job['windowMs'] ??= DEFAULTS.windowMs
    if (job['catchUp'] === 'all' && job['windowMs'] === NO_WINDOW_MS) delete job['windowMs']
    if (impliesRerun(job as unknown as JobRecord)) job['recover'] = 'mark-lost'
    if (Object(stored['retry']).impliesRerun) delete job['recover']
    return job as unknown as JobRecord
  },
}

/** Converts between a waiting or active run and its stored text. */
export const openRunCodec = {
  encode: (run: OpenRunRecord): string =>
    JSON.stringify(markHidden({ ...run, overlap: STORED_VALUES.get(run.overlap) ?? run.overlap })),
  decode(value: Uint8Array): OpenRunRecord {
    const run = hideOldSecrets(fieldsCodec.decode(value))
    run['overlap'] = OPTION_VALUES.get(run['overlap']) ?? run['overlap']
    return run as unknown as OpenRunRecord
  },
}

/** Whether two records mean the same, whatever the order of their fields. */
export function isSameRecord(a: JobRecord, b: JobRecord): boolean {
  const toText = (job: JobRecord) =>
    JSON.stringify(Object.entries(toStoredJob(job)).sort(([x], [y]) => (x < y ? -1 : 1)))
  return toText(a) === toText(b)
}

/** Returns the text whose digest identifies a declared job in the records of its group. */
export function serializeDeclaration(job: CronJob): string {
  const stored = toStoredJob(job)
  const retry = stored['retry'] && Object.fromEntries(Object.entries(job).filter(isRetryOption))
  // The list of names also filters the fields of options that are objects, so those follow whole.
  const objects = [job.data, retry, job.tags, job.after]
  return JSON.stringify(stored, Object.keys(stored).sort()) + JSON.stringify(objects)
}

function toStoredJob(job: CronJob): Fields {
  const retry = { attempts: job.attemptsMax, minMs: job.backoffMinMs, maxMs: job.backoffMaxMs }
  const stored: Fields = {}
  for (const [name, field] of Object.entries(job)) {
    if (field === undefined) continue
    if (RETRY_OPTIONS.has(name)) stored['retry'] = retry
    else if (name === 'handlerTimeoutMs') stored['timeoutMs'] = field
    else stored[name] = isSpelled(name) ? (STORED_VALUES.get(field) ?? field) : field
  }
  if (job.catchUp === 'all') stored['windowMs'] ??= NO_WINDOW_MS
  if (impliesRerun(job))
    Object.assign(stored, { retry: { ...retry, impliesRerun: true }, recover: 'rerun' })
  return hasDefaultCatchUp(job) ? Object.assign(stored, DEFAULT_CATCH_UP) : stored
}

function impliesRerun(job: CronJob): boolean {
  return job.recover === undefined && getRecover(job) === 'rerun'
}

function toRetryOptions({ attempts, minMs, maxMs }: Fields): Fields {
  const given = omitUndefined({ attemptsMax: attempts, backoffMinMs: minMs, backoffMaxMs: maxMs })
  // An empty `retry` repeats a run without a limit, as a stored backoff without `attemptsMax` does.
  return Object.keys(given).length > 0 ? given : { backoffMinMs: DEFAULTS.backoffMinMs }
}

function isRetryOption([name]: [string, unknown]): boolean {
  return RETRY_OPTIONS.has(name)
}

function isSpelled(name: string): boolean {
  return name === 'overlap' || name === 'recover'
}
