/** Closes what a test has opened, whether it passes or fails. */

import { afterEach } from '@jest/globals'

/** Functions to run after the current test, last first. All of them run, even if one throws. */
export const cleanups: (() => unknown)[] = []

afterEach(async () => {
  const errors: unknown[] = []
  for (const cleanup of cleanups.splice(0).reverse()) {
    try {
      await cleanup()
    } catch (error) {
      errors.push(error)
    }
  }
  if (errors.length > 0) throw errors[0]
})
