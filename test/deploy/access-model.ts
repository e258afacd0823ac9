/** What the commands so far have asked for: the model of access.slow.test.ts. */

/** The prefixes of coordinators that commands name. */
export const PREFIXES = ['conclave', 'staging'] as const
/** The arguments of `--read` and `--write`. The second lies within the first. */
export const RANGES = ['p/', 'p/q/', 'r/'] as const

/** The flags of one run of `credentials`. */
export interface Request {
  readonly revoke?: boolean | undefined
  readonly prefix?: string | undefined
  readonly queue?: string | undefined
  readonly read?: string | undefined
  readonly write?: string | undefined
  readonly maxKeys?: number | undefined
}

/** A service. Each wish is a text such as `read p/`, `queue staging` or `own staging`. */
export interface Wishes {
  readonly granted: readonly string[]
  readonly maxKeys?: number | undefined
}

/** Returns the service after a run; undefined if it does not exist. A refused run changes nothing. */
export function applyRequest(before: Wishes | undefined, request: Request): Wishes | undefined {
  const granted = before?.granted ?? []
  const used = PREFIXES.filter((one) => granted.includes(`own ${one}`))
  const prefix = request.prefix ?? used[0] ?? 'conclave'
  const named = [
    request.queue && `queue ${prefix}`,
    request.read && `read ${request.read}`,
    request.write && `write ${request.write}`,
  ].filter((wish) => wish !== undefined)
  if (!request.revoke) {
    const own = request.prefix || !before ? [`own ${prefix}`] : []
    return { granted: [...granted, ...own, ...named], maxKeys: request.maxKeys ?? before?.maxKeys }
  }
  if (before === undefined || request.maxKeys !== undefined) return before
  if (named.length === 0 && (!request.prefix || used.join() === prefix)) return undefined
  const taken = named.length > 0 ? named : [`own ${prefix}`]
  return { ...before, granted: granted.filter((wish) => !taken.includes(wish)) }
}

/** Returns the keys that a test tries, and what the service may do with each. */
export function listAccess(name: string, { granted }: Wishes): Record<string, string> {
  const has = (wish: string) => granted.includes(wish)
  const inRange = (verb: string, key: string) =>
    RANGES.some((range) => key.startsWith(range) && has(`${verb} ${range}`))
  return Object.fromEntries([
    ...PREFIXES.flatMap((prefix) => [
      [`${prefix}/locks/${name}/a/1`, has(`own ${prefix}`) ? 'rw' : ''],
      [`${prefix}/services/other/1`, has(`own ${prefix}`) ? 'r' : ''],
      [`${prefix}/shards/${name}/a/1`, has(`own ${prefix}`) ? 'rw' : ''],
      [`${prefix}/shards/other/a/1`, has(`own ${prefix}`) ? 'r' : ''],
      [`${prefix}/queues/mails/1`, has(`queue ${prefix}`) ? 'rw' : ''],
    ]),
    ...RANGES.map((range) => `${range}a`).map((key) => [
      key,
      inRange('write', key) ? 'rw' : inRange('read', key) ? 'r' : '',
    ]),
  ])
}
