/** The address of the page: `#/<view>?<parameters>`. `at` or `rev` selects a past moment. */

import { computed, signal } from '@preact/signals'

/** Parameters of a link or a call. Undefined and false ones are left out. */
export type Values = Readonly<Record<string, string | number | boolean | undefined>>

const hash = signal(location.hash)
addEventListener('hashchange', () => {
  hash.value = location.hash
})

/** The current view and its parameters. */
export const route = computed(() => {
  const [, view = '', search] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash.value)!
  const params: Readonly<Partial<Record<string, string>>> = Object.fromEntries(
    new URLSearchParams(search),
  )
  return { view: view || 'overview', params }
})

/** The past moment in the address: a time or a revision. Undefined for the present. */
export const past = computed((): { at?: number; rev?: number } | undefined => {
  const { at = '', rev = '' } = route.value.params
  if (/^\d{1,15}$/.test(rev)) return { rev: Number(rev) }
  return /^\d{1,15}$/.test(at) ? { at: Number(at) } : undefined
})

/** Formats a query string. */
export function toSearch(values: Values): string {
  const pairs = Object.entries(values).flatMap(([name, value]) =>
    value === undefined || value === false ? [] : [[name, String(value)]],
  )
  const text = String(new URLSearchParams(pairs)).replace(/%2[FC]/g, decodeURIComponent)
  return text && `?${text}`
}

/** Returns the link to a view. It keeps the past moment, unless `params` has `at` or `rev`. */
export function linkTo(view: string, params: Values = {}): string {
  const moment = 'at' in params || 'rev' in params ? {} : past.value
  return `#/${view}${toSearch({ ...params, ...moment })}`
}

/** Returns the link to the current view with some parameters changed. */
export function linkWith(changes: Values): string {
  const { at: _at, rev: _rev, ...kept } = route.value.params
  return linkTo(route.value.view, { ...kept, ...changes })
}

/** Follows a link. @param isReplacing leaves no entry in the browser's history. */
export function go(link: string, isReplacing = false): void {
  if (isReplacing) location.replace(link)
  else location.assign(link)
  hash.value = location.hash
}
