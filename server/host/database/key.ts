/** Validates database keys. */

/** Maximum length of a key in bytes: LMDB's limit with 4 KiB pages. */
export const KEY_BYTES_MAX = 1978

/** Throws unless `key` has 1 to {@link KEY_BYTES_MAX} latin1 characters. */
export function assertKey(key: string): void {
  if (key.length === 0 || key.length > KEY_BYTES_MAX)
    throw new Error(`A database key must have 1 to ${KEY_BYTES_MAX} bytes, not ${key.length}`)
  let bits = 0
  for (let i = 0; i < key.length; i++) bits |= key.charCodeAt(i)
  if (bits > 0xff) throw new Error('A database key must contain only latin1 characters')
}
