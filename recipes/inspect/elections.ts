/** Reads elections together with the failures of their leaders, which leave no key between terms. */

import { hasCode } from '../core/errors.js'
import { type Listed, passesFilter, pickOne, type Slice, spellPath } from './catalog.js'
import { LockReader } from './locks.js'
import { readProblems } from './problems.js'
import { Reader } from './reader.js'
import type { LockSummary } from './summaries.js'

/** Lists a page of elections. It also has the failing ones that have no candidate's key. */
export async function listElections(reader: Reader, slice: Slice): Promise<Listed<LockSummary>> {
  const [{ items, next }, failing] = await Promise.all([
    new LockReader(reader, 'leader').list(slice),
    readFailing(reader),
  ])
  const isOnPage = ({ path }: LockSummary) =>
    (slice.after === undefined || `${path}/` > `${slice.after}/`) &&
    (next === undefined ||
      `${path}/` < `${next}/` ||
      !next.startsWith(reader.coordinatorKeys.leaders))
  const vacant = failing.filter(
    (one) => !items.some(({ path }) => path === one.path) && isOnPage(one),
  )
  const shown = vacant.filter(({ name }) => passesFilter(slice, name))
  return { items: [...shown, ...items.map((one) => addFailure(one, failing))], next }
}

/** @throws {ConclaveError} `not-found`; `invalid-argument`: the name is ambiguous. */
export async function readElection(reader: Reader, name: string): Promise<LockSummary> {
  const failing = await readFailing(reader)
  try {
    return addFailure(await new LockReader(reader, 'leader').get(name), failing)
  } catch (error) {
    const ending = `/${name.replace(/^\.\//, '')}`
    const matches = failing.filter((one) =>
      [one.name, one.path].some((text) => `/${text}`.endsWith(ending)),
    )
    if (!hasCode(error, 'not-found') || matches.length === 0) throw error
    return pickOne(reader, 'leader', name, matches, (match) => match.name)
  }
}

function addFailure(election: LockSummary, all: readonly LockSummary[]): LockSummary {
  const { failing } = all.find(({ path }) => path === election.path) ?? {}
  return failing ? { ...election, failing } : election
}

/** Returns the failing elections, without their candidates. */
async function readFailing({ client, prefix, request, pastRevision }: Reader) {
  // A user who may read only elections still gets a complete list of them.
  const reader = new Reader(client, prefix, { ...request, revision: pastRevision })
  const root = `${reader.coordinatorKeys.leaders}/`
  const all = new Map<string, LockSummary>()
  for (const { kind, name: path, service: _, ...failing } of await readProblems(reader)) {
    if ((kind !== 'leader' && kind !== 'election') || all.has(path)) continue
    const vacant = { holders: [], waiters: [], waiting: 0 }
    all.set(path, {
      name: spellPath(path.slice(root.length)),
      path,
      kind: 'leader',
      ...vacant,
      failing,
    })
  }
  return [...all.values()]
}
