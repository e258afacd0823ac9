/** Short messages that report the result of an action. */

import { signal } from '@preact/signals'

const SHOWN_MS = 6_000

/** The message that is shown. An error stays until it is closed or replaced. */
export const notice = signal<{ readonly text: string; readonly isError: boolean } | undefined>(
  undefined,
)

/** Shows a message. */
export function notify(text: string, isError = false): void {
  const shown = { text, isError }
  notice.value = shown
  if (isError) return
  setTimeout(() => {
    if (notice.value === shown) notice.value = undefined
  }, SHOWN_MS)
}
