/** The interface for random numbers, which are used for jitter, ids and the choice of endpoints. */

/** A source of random numbers. */
export interface Random {
  /** Uniform in [0, 1). */
  next(): number
  /** `length` unpredictable bytes. */
  bytes(length: number): Uint8Array
}

/** Returns a positive random 63-bit id. etcd's lease ids are int64 and never negative. */
export function randomId(random: Random): bigint {
  const bytes = random.bytes(8)
  const view = new DataView(bytes.buffer, bytes.byteOffset, 8)
  const id = view.getBigUint64(0) & 0x7fff_ffff_ffff_ffffn
  return id === 0n ? 1n : id
}

const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ'

/** Returns unpredictable text of `length` letters. */
export function randomLetters(random: Random, length: number): string {
  let text = ''
  while (text.length < length)
    // Bytes from 208 on would make some letters more likely.
    for (const byte of random.bytes(length))
      if (byte < 4 * LETTERS.length && text.length < length) text += LETTERS[byte % LETTERS.length]
  return text
}
