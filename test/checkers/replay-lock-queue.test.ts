/** The bounds on the time of a revision. */

import { expect, test } from '@jest/globals'
import type { CommittedEntry } from './committed.js'
import { RevisionTimes } from './replay-lock-queue.js'

test('a write over the quota may have created the revision that the next entry reports', () => {
  const log = [2, undefined, 3, 4].map((revision, i) => ({
    index: i + 1,
    atMs: 10 * (i + 1),
    overQuota: revision === undefined,
    result: { ok: revision !== undefined, response: { header: { revision } } },
  }))
  const times = new RevisionTimes(log as CommittedEntry[])
  expect([2, 3, 4].map((revision) => times.earliest(revision))).toEqual([10, 20, 40])
})
