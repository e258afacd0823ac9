/**
 * What each call does with an id in each state. Every cell is one transaction, or changes nothing.
 *
 * Most calls read the id, and then look up their action here. An enqueue does not read first: the
 * conditions in ../producer/item-insert.ts make the server choose the same action.
 */

import type { Located } from './locate.js'

/**
 * - `grouped`: the item waits for its group.
 * - `cancelling`: it is cancelled, but its handler still runs.
 * - `failed`: a dead letter that is younger than `dedupSeconds`.
 * - `holding`: an older one that holds its group.
 * - `kept`: it has ended, its id is remembered, and its outcome is stored.
 * - `remembered`: the same without an outcome.
 * - `free`: the id is not in use. The outcome of an earlier item may still be stored.
 */
export type ItemState =
  | ('grouped' | 'delayed' | 'ready' | 'claimed' | 'cancelling')
  | ('failed' | 'dead' | 'holding' | 'kept' | 'remembered' | 'free')

/** `update` stands for `replace` and `changeDelay`. */
export type ItemCall =
  | ('enqueue' | 'run' | 'upsert' | 'update' | 'cancel' | 'remove' | 'purge')
  | ('dead.requeue' | 'dead.purge')

/**
 * - `add`: a new item goes to the end of the queue, or of its group.
 * - `overwrite`: a new item takes the place of this one, once that is no longer claimed.
 * - `edit`: the item gets another value, priority or delay.
 * - `revive`: the letter becomes an item, at the end of its group unless it holds that.
 * - `abort`: the handler's signal aborts, the item never runs again, and its id is free.
 * - `delete`: the item or letter is gone, and its id is free.
 * - `await`: the call gets the outcome of this item.
 * - `refuse`: the call fails.
 */
export type ItemAction =
  ('add' | 'overwrite' | 'edit' | 'revive') | ('abort' | 'delete' | 'await' | 'refuse')

/** A call that a row omits changes nothing, and returns false or reports a duplicate. */
type Row = Readonly<Partial<Record<ItemCall, ItemAction>>>

const WAITING: Row = {
  run: 'await',
  upsert: 'overwrite',
  update: 'edit',
  cancel: 'delete',
  remove: 'delete',
  purge: 'delete',
}

const LETTER: Row = {
  upsert: 'revive',
  remove: 'delete',
  'dead.requeue': 'revive',
  'dead.purge': 'delete',
}

/** The action for each state and call. docs/reference/recipes/queue-calls.md shows it to users. */
export const CALL_TABLE: Readonly<Record<ItemState, Row>> = {
  grouped: WAITING,
  delayed: WAITING,
  ready: WAITING,
  claimed: { run: 'await', upsert: 'overwrite', cancel: 'abort' },
  cancelling: { enqueue: 'overwrite', run: 'overwrite', upsert: 'overwrite', cancel: 'abort' },
  failed: { ...LETTER, run: 'await' },
  dead: { ...LETTER, enqueue: 'revive', run: 'revive' },
  holding: { ...LETTER, enqueue: 'refuse', run: 'refuse' },
  kept: { run: 'await', upsert: 'add' },
  // `run` refuses instead if the item had a result that has expired; see ../manage/results.ts.
  remembered: { run: 'add', upsert: 'add' },
  free: { enqueue: 'add', run: 'add', upsert: 'add' },
}

/**
 * Returns the state of an id. Only `run` reads outcomes, so `kept` appears as `remembered`.
 *
 * @param recentMs a letter that died after this time is `failed`. Only `enqueue` and `run` need it.
 */
export function getItemState(
  { item, holder, dead, letter, seen }: Located,
  recentMs = Number.POSITIVE_INFINITY,
): ItemState {
  if (item?.record.isCancelled) return holder ? 'cancelling' : 'free'
  if (item && holder) return 'claimed'
  if (item) return item.folder === 'group' ? 'grouped' : item.record.delayMs ? 'delayed' : 'ready'
  if (!dead) return seen ? 'remembered' : 'free'
  if (letter && letter.diedMs > recentMs) return 'failed'
  return letter?.terms?.holdsGroup ? 'holding' : 'dead'
}

/** Returns what a call does with an id; undefined if it changes nothing. */
export function findAction(
  call: ItemCall,
  found: Located,
  recentMs?: number,
): ItemAction | undefined {
  return CALL_TABLE[getItemState(found, recentMs)][call]
}
