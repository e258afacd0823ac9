/** The light or dark theme: that of the system, unless the visitor has chosen the other one. */

import { computed, effect, signal } from '@preact/signals'
import { createStoredSignal } from './stored.js'

const prefersDark = matchMedia('(prefers-color-scheme: dark)')
const system = signal(prefersDark.matches ? 'dark' : 'light')
prefersDark.addEventListener('change', ({ matches }) => {
  system.value = matches ? 'dark' : 'light'
})
const chosen = createStoredSignal('theme')

/** `light` or `dark`. */
export const theme = computed(() => chosen.value ?? system.value)

effect(() => {
  document.documentElement.dataset['theme'] = theme.value
})

/** Switches to the other theme. */
export function toggleTheme(): void {
  const other = theme.value === 'dark' ? 'light' : 'dark'
  chosen.value = other === system.value ? undefined : other
}
