/** A list that shows its first items, and the others on request. */

import { useSignal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { formatNumber } from '../text/format.js'

/** Shows the first `shownMax` items, and a button that shows all. */
export function Abridged({ items, shownMax }: { items: ComponentChildren[]; shownMax: number }) {
  const isOpen = useSignal(false)
  const toggle = () => {
    isOpen.value = !isOpen.value
  }
  return (
    <>
      {isOpen.value ? items : items.slice(0, shownMax)}
      {items.length > shownMax && (
        <button type="button" class="link" aria-expanded={isOpen.value} onClick={toggle}>
          {isOpen.value ? 'show fewer' : describeMore(items.length - shownMax)}
        </button>
      )}
    </>
  )
}

/** Ends a list with a link to the view that has its other items. Nothing if there are none. */
export function MoreLink({ count, href }: { count: number; href: string }) {
  return count > 0 ? <a href={href}>{describeMore(count)}</a> : null
}

function describeMore(count: number): string {
  return `and ${formatNumber(count)} more`
}
