/** Random watch requests: key intervals, start revisions, and options. */

import { FilterType, WatchCreateRequest } from '../../../client/wire/generated/rpc.js'
import { bytesOf } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import type { KnownState } from './known-state.js'
import { registerKey } from './registers.js'
import type { WorkSettings } from './work-settings.js'

/** Intervals `[key, end)`; `\0` is an open end. */
const INTERVALS: readonly (readonly [key: string, end: string])[] = [
  ['r/', 'r0'],
  ['r/01', 'r/04'],
  ['l/', 'l0'],
  ['t/', 't0'],
  ['t/a', 't/b'],
  ['x/', 'x0'],
  ['lock/', 'lock0'],
  ['r/', '\0'],
  ['\0', '\0'],
]

/** Draws a watch request. */
export function drawWatch(
  random: SeededRandom,
  known: KnownState,
  plan: WorkSettings,
): WatchCreateRequest {
  const one = registerKey(random.between(0, plan.keys - 1))
  const [key, end] = random.chance(0.3) ? [one, ''] : random.pick(INTERVALS)
  return {
    ...WatchCreateRequest.create({ key: bytesOf(key), rangeEnd: bytesOf(end) }),
    startRevision: drawStart(random, known),
    filters: random.chance(0.8) ? [] : [random.pick([FilterType.NOPUT, FilterType.NODELETE])],
    progressNotify: random.chance(0.5),
    prevKv: random.chance(0.5),
    fragment: random.chance(0.5),
  }
}

/** Draws a start revision: 0 for now, or a past, compacted or future revision. */
function drawStart(random: SeededRandom, { revision, compactRevision }: KnownState): number {
  const start = random.weighted({ now: 4, past: 4, compacted: 1, future: 1 })
  if (start === 'now') return 0
  if (start === 'future') return revision + random.between(1, 30)
  if (start === 'compacted') return random.between(1, Math.max(1, compactRevision))
  return random.between(Math.max(1, compactRevision), revision)
}
