/** Sessions and their sources. */

import { Session, SessionSource } from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene } from '../scene.js'

const createSessions = (s: Scene) => s.each(() => Session.create(s.keyspace))

/** Lets the other process take something with a session, and returns the orphaned lease. */
async function orphan(s: Scene, take: (session: Session) => unknown = nothing) {
  const session = await Session.create(s.other.keyspace, { ttlSeconds: 600 })
  await take(session)
  session.orphan()
  return session.id
}

/** For each call, resumes a session with which the other process has taken `open(session, id)`. */
export const inherit =
  <T>(open: (session: Session, id: string) => T, take: (recipe: T) => unknown) =>
  (s: Scene) =>
    s.each(async (id) => {
      const leaseId = await orphan(s, (session) => take(open(session, id)))
      return open(await Session.resume(s.keyspace, leaseId), id)
    })

async function useSource(s: Scene) {
  const source = new SessionSource(s.keyspace)
  await source.get()
  return source
}

export const SESSION_ROWS = [
  ...rows('Session', 'writes timeoutMs', nothing, {
    create: (_, c) => Session.create(c.keyspace, c.options),
  }),
  ...rows('Session', 'reads timeoutMs', (s) => s.each(() => orphan(s)), {
    resume: (leaseIds, c) => Session.resume(c.keyspace, leaseIds[c.i]!, c.options),
  }),
  ...rows('Session', 'local', createSessions, {
    check: (sessions, c) => sessions[c.i]!.check(),
    orphan: (sessions, c) => sessions[c.i]!.orphan(),
  }),
  ...rows('Session', 'writes 3s', createSessions, { close: (all, c) => all[c.i]!.close() }),
  ...rows('SessionSource', 'writes signal', (s) => new SessionSource(s.keyspace), {
    get: (source, c) => source.get(c.options),
  }),
  ...rows('SessionSource', 'writes', useSource, { close: (source) => source.close() }),
]
