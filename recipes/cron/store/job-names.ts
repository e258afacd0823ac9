/**
 * Converts between the name of a job and the segment in its keys, which the records call its name.
 *
 * A declared job has the escaped segment of its name. A job that is put has the name itself, unless
 * that contains `/` or `@`, or is the name of a job with an escaped segment. Its record then has `spelling`.
 */

import { ConclaveError, type Keyspace, type RequestOptions } from '../../../client/index.js'
import { pickRequestOptions } from '../../../client/internal.js'
import { checkNotEmpty } from '../../core/checks/names.js'
import { decodeName, encodeName, listSegments, type Name } from '../../core/name.js'
import { jobCodec } from './codecs.js'
import type { CronJob, JobRecord } from './job.js'
import type { CronKeys } from './keys.js'

/** Returns the name of a job as the user wrote it. */
export function spellJob({
  name,
  declaration,
  spelling,
}: Pick<JobRecord, 'name' | 'declaration' | 'spelling'>): string {
  return spelling?.name ?? (declaration === undefined ? name : decodeName(name))
}

/** Returns the segment of a name that no stored job has. @throws {ConclaveError} `invalid-argument`. */
export function toSegment(name: Name, label = 'name'): string {
  if (Array.isArray(name)) return encodeName(name)
  checkNotEmpty(name as string, label)
  return /[/@]/.test(name as string) ? encodeName(name) : (name as string)
}

/** Returns the text that is shown for a name. */
export function showName(name: Name): string {
  return typeof name === 'string' ? name : decodeName(encodeName(name))
}

/** Lists the segments of the jobs that can be shown like this name, the name's own first. */
export function listAlikeSegments(name: Name): string[] {
  const shown = showName(name)
  return [...new Set([encodeName(name), ...listSegments(shown), toSegment(shown)])]
}

/**
 * Returns the segment of the job with this name, or else that of {@link toSegment}. Only a name
 * that is shown with `%` or `,` needs a read.
 */
export async function findSegment(
  client: Keyspace,
  keys: CronKeys,
  name: Name,
  options: RequestOptions,
): Promise<string> {
  const fallback = toSegment(name)
  if (listAlikeSegments(name).length === 1) return fallback
  return (await readAlikeSegments(client, keys, name, options))[0] ?? fallback
}

/** Returns those of {@link listAlikeSegments} whose stored job is shown like this name. */
export async function readAlikeSegments(
  client: Keyspace,
  keys: CronKeys,
  name: Name,
  options: RequestOptions,
): Promise<string[]> {
  const segments = listAlikeSegments(name)
  const read = (one: string) => client.kv.get(keys.job(one), pickRequestOptions(options))
  const kvs = await Promise.all(segments.map(read))
  return segments.filter((_, i) => kvs[i] && spellJob(kvs[i].decode(jobCodec)) === showName(name))
}

/** Returns a job with the segments for its name and for `after`, and with their spelling if that differs. */
export async function withSegments(
  job: CronJob,
  find: (name: string) => Promise<string>,
): Promise<CronJob & Pick<JobRecord, 'spelling'>> {
  const name = await find(job.name)
  const after = job.after && { ...job.after, job: await find(job.after.job) }
  if (name === job.name && after?.job === job.after?.job) return job
  const spelling = { name: job.name, ...(job.after && { after: job.after }) }
  return { ...job, name, ...(after && { after }), spelling }
}

/** @throws {ConclaveError} `already-exists`: the stored job has the segment of `job`, but another name. */
export function assertSameJob(job: CronJob, stored: JobRecord): void {
  const [name, other] = [spellJob(job), spellJob(stored)]
  if (name !== other && stored.name === job.name)
    throw new ConclaveError(
      'already-exists',
      `The job '${name}' would have the keys of the job '${other}'. Write that name to replace it, or choose another one.`,
    )
}
