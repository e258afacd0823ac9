/** Validates, reads and writes database keys: latin1 strings with one character per byte. */

/** Maximum length of a key in bytes: LMDB's limit with 4 KiB pages. */
export const KEY_BYTES_MAX = 1978

/** The methods behind `toString` and `write` for latin1. They accept any Uint8Array. */
const { latin1Slice, latin1Write } = Buffer.prototype as {
  latin1Slice(start: number, end: number): string
  latin1Write(text: string, start: number, length: number): number
}

/** Up to this length, copying a key in a loop is faster than a native call. */
const SHORT_KEY_LENGTH = 24

/** Throws unless `key` has 1 to {@link KEY_BYTES_MAX} latin1 characters. */
export function assertKey(key: string): void {
  if (key.length === 0 || key.length > KEY_BYTES_MAX)
    throw new Error(`A database key must have 1 to ${KEY_BYTES_MAX} bytes, not ${key.length}`)
  let bits = 0
  for (let i = 0; i < key.length; i++) bits |= key.charCodeAt(i)
  if (bits > 0xff) throw new Error('A database key must contain only latin1 characters')
}

/** Reads the key between two offsets. */
export function readKey(bytes: Uint8Array, from: number, end: number): string {
  return latin1Slice.call(bytes, from, end)
}

/** Writes the bytes of a key, and returns the next position. */
export function writeKey(bytes: Buffer, at: number, key: string): number {
  const { length } = key
  if (length > SHORT_KEY_LENGTH) latin1Write.call(bytes, key, at, length)
  else for (let i = 0; i < length; i++) bytes[at + i] = key.charCodeAt(i)
  return at + length
}
