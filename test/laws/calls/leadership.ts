/** Elections, their observers, and leader selectors. */

import {
  Election,
  ElectionObserver,
  LeaderSelector,
  type LeaderTerm,
  type LeaderWork,
} from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene } from '../scene.js'
import { createHandleRows, passOn } from './locks.js'
import { inherit } from './session.js'

const campaign = (s: Scene, id: string) => new Election(s.keyspace, id).campaign('first')
const campaignAll = (s: Scene) => s.each((id) => campaign(s, id))
const inheritElections = inherit(
  (session, id) => new Election(session, id),
  (election) => election.campaign('first'),
)

/** Starts a selector, and resolves when it leads. */
async function lead(s: Scene) {
  const { name } = s
  const { promise, resolve } = Promise.withResolvers<LeaderTerm>()
  const work: LeaderWork = (term) => {
    resolve(term)
    return new Promise((end) => term.signal.addEventListener('abort', end))
  }
  const selector = s.isStandalone ? new LeaderSelector(s.keyspace, name) : s.app.lead(name, work)
  if (s.isStandalone) selector.start(work)
  return { selector, term: await promise }
}

const createSelectors = (s: Scene) =>
  s.each((id) => new LeaderSelector(s.keyspace, id, { autoRequeue: false }))

function createObserverRows(Observer: typeof Election | typeof ElectionObserver) {
  const observe = async (s: Scene) => {
    await new Election(s.other.keyspace, s.name).campaign('other')
    return new Observer(s.keyspace, s.name)
  }
  const owner = Observer === Election ? 'Election' : 'ElectionObserver'
  return [
    ...rows(owner, 'reads timeoutMs', observe, {
      leader: (observer, c) => observer.leader(c.options),
      participants: (observer, c) => observer.participants(c.options),
    }),
    ...rows(owner, 'reads signal', observe, {
      observe: (observer, c) => observer.observe(c.options).next(),
    }),
  ]
}

export const LEADERSHIP_ROWS = [
  ...rows('Election', 'writes waitMs', (s) => new Election(s.keyspace, s.name), {
    campaign: (election, c) => passOn(election.campaign(c.id, c.options)),
  }),
  ...rows('Election', 'writes timeoutMs', inheritElections, {
    resume: (elections, c) => elections[c.i]!.resume(c.options),
  }),
  ...createObserverRows(Election),
  ...createObserverRows(ElectionObserver),
  ...createHandleRows('Leadership', '6s', campaign),
  ...rows('Leadership', 'writes 6s', campaignAll, { resign: (held, c) => held[c.i]!.resign() }),
  ...rows('Leadership', 'writes', (s) => campaign(s, s.name), {
    proclaim: (leadership, c) => leadership.proclaim(c.id),
  }),

  ...rows('LeaderSelector', 'writes handler', createSelectors, {
    start: (selectors, c) => selectors[c.i]!.on('error', nothing).start(c.callback),
  }),
  ...rows('LeaderSelector', 'writes signal work', createSelectors, {
    run: (selectors, c) => selectors[c.i]!.run(c.callback, c.options),
  }),
  ...rows('LeaderSelector', 'reads timeoutMs', lead, {
    leader: ({ selector }, c) => selector.leader(c.options),
    participants: ({ selector }, c) => selector.participants(c.options),
  }),
  ...rows('LeaderSelector', 'writes', lead, { close: ({ selector }) => selector.close() }),
  ...rows('LeaderTerm', 'local', lead, { guard: ({ term }) => term.guard() }),
  ...rows('LeaderTerm', 'writes', lead, { proclaim: ({ term }, c) => term.proclaim(c.id) }),
]
