/** The patches of a canary. Must not load any code that a canary patches; see register.ts. */

import type { Canary } from './canary.js'

/**
 * Applies the patches for one file.
 *
 * @param file path in the compiled code.
 * @throws {Error} if a text does not occur exactly once.
 */
export function applyPatches(canary: Canary, file: string, source: string): string {
  let text = source
  for (const patch of canary.patches) {
    if (patch.file !== file) continue
    const times = text.split(patch.find).length - 1
    if (times !== 1)
      throw new Error(
        `canary ${canary.name}: expected 1 match in ${file}, found ${times}: ${patch.find}`,
      )
    text = text.replace(patch.find, () => patch.replace)
  }
  return text
}
