/**
 * Encodes revisions as backend keys, byte for byte as etcd does: `main` in eight bytes
 * big-endian, `_`, `sub` in eight bytes big-endian, and `t` for a tombstone.
 *
 * `main` counts transactions, and `sub` counts the changes in a transaction. As latin1 strings, the
 * keys sort in the order of the changes.
 */

/** Position of a change in the history. */
export interface Revision {
  readonly main: number
  readonly sub: number
}

const TWO_32 = 0x1_0000_0000
const KEY_LENGTH = 17

export function revisionKey(main: number, sub: number): string {
  const high = main < TWO_32 ? 0 : Math.floor(main / TWO_32)
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    (main >>> 24) & 0xff,
    (main >>> 16) & 0xff,
    (main >>> 8) & 0xff,
    main & 0xff,
    0x5f,
    0,
    0,
    0,
    0,
    (sub >>> 24) & 0xff,
    (sub >>> 16) & 0xff,
    (sub >>> 8) & 0xff,
    sub & 0xff,
  )
}

/** The backend key of a tombstone. */
export function tombstoneKey(main: number, sub: number): string {
  return `${revisionKey(main, sub)}t`
}

/** Whether a backend key belongs to a tombstone. */
export function isTombstone(key: string): boolean {
  return key.length === KEY_LENGTH + 1
}

/** Reads `main` from a backend key. */
export function mainOf(key: string): number {
  const high = readUint32(key, 0)
  // V8 boxes the product even if it is small, and from then on every field that it is stored in.
  return high === 0 ? readUint32(key, 4) : high * TWO_32 + readUint32(key, 4)
}

/** Reads `sub` from a backend key. */
export function subOf(key: string): number {
  return readUint32(key, 13)
}

function readUint32(key: string, at: number): number {
  const value =
    (key.charCodeAt(at) << 24) |
    (key.charCodeAt(at + 1) << 16) |
    (key.charCodeAt(at + 2) << 8) |
    key.charCodeAt(at + 3)
  return value >>> 0
}
