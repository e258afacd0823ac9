/** Generates keys in the format of etcd's `benchmark`: signed varints, padded with zeros. */

import { benchmarkError } from './run.js'

/** The flags that describe keys. */
export interface KeyFlags {
  readonly keySize: number
  readonly keySpaceSize: number
  readonly sequentialKeys?: boolean
}

/** Returns a function for the key of each request. @throws {CliError} if keys are too short. */
export function createKeys({
  keySize,
  keySpaceSize,
  sequentialKeys,
}: KeyFlags): (index: number) => Buffer {
  if (keySpaceSize * 2 > 128 ** keySize)
    throw benchmarkError(`--key-size ${keySize} is too small for ${keySpaceSize} different keys`)
  return (index) => {
    const key = Buffer.allocUnsafe(keySize).fill(0)
    let rest =
      2 * (sequentialKeys ? index % keySpaceSize : Math.floor(Math.random() * keySpaceSize))
    for (let at = 0; rest > 0; at++, rest = Math.floor(rest / 128))
      key[at] = (rest % 128) + (rest >= 128 ? 128 : 0)
    return key
  }
}
