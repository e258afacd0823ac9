/**
 * Positions make the order of keys close to the order of delivery, without a counter or a clock.
 *
 * A position is `<priority><floor><nonce><place>` in hex. The floor is a revision that the writer had
 * seen, so it is below the revision of the item. Whoever has read the keys of a priority up to the
 * floor H therefore knows all of its items up to the revision H, and can sort them exactly.
 *
 * A generated id is the first position of its item.
 *
 * A shared counter would give exact keys, but concurrent producers would conflict on it. Times
 * would make the order depend on their clocks.
 */

import { createHash } from 'node:crypto'

/** Priorities range from the negative of this number to the number. */
export const PRIORITY_MAX = 1_000
export const PRIORITY_DIGITS = 3
/** Digits of a revision or a time: enough for any safe integer. */
export const NUMBER_DIGITS = 14
const NONCE_DIGITS = 13
const PLACE_DIGITS = 2
const POSITION = /^[0-7][0-9a-f]{2}[01][0-9a-f]{28}$/

/** Formats a number so that texts sort like numbers. */
export function toHex(number: number | bigint, digits = NUMBER_DIGITS): string {
  return number.toString(16).padStart(digits, '0')
}

/** Formats a priority so that the highest sorts first. */
export function formatPriority(priority: number): string {
  return toHex(PRIORITY_MAX - priority, PRIORITY_DIGITS)
}

/** Returns the part that the positions of one transaction share. */
export function createStem(floor: number, nonce: string): string {
  return toHex(floor) + nonce.slice(0, NONCE_DIGITS)
}

/** @param place order within the transaction, below 256. */
export function createPosition(priority: number, stem: string, place: number): string {
  return formatPriority(priority) + stem + toHex(place, PLACE_DIGITS)
}

/** Returns the stem of an id that has the form of a generated one. */
export function findStem(id: string): string | undefined {
  return POSITION.test(id) ? id.slice(PRIORITY_DIGITS, -PLACE_DIGITS) : undefined
}

/** Returns 24 hex digits that stand for a text in a key. */
export function hashName(name: string): string {
  return createHash('sha256').update(name).digest('hex').slice(0, 24)
}
