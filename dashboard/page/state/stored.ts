/** Settings that the browser keeps between visits. */

import { effect, type Signal, signal } from '@preact/signals'

/** Creates a signal that is saved for this path of this origin, if the browser allows that. */
export function createStoredSignal(name: string): Signal<string | undefined> {
  const key = `conclave:${location.pathname}:${name}`
  const stored = signal<string | undefined>(undefined)
  try {
    stored.value = localStorage.getItem(key) ?? undefined
    effect(() => {
      if (stored.value === undefined) localStorage.removeItem(key)
      else localStorage.setItem(key, stored.value)
    })
  } catch {
    // The setting then lasts until the page is closed.
  }
  return stored
}
