/** Tables, and links between the pages of a list. On a phone, each row becomes a block. */

import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import { go, linkWith, route } from '../state/route.js'
import { getListParams } from './filter.js'

/** The cells of a row, by heading. A heading that starts with `#` aligns numbers; `_` hides it. */
export type Columns<T> = Readonly<Record<string, (row: T, index: number) => ComponentChildren>>

interface TableProps<T> {
  rows: readonly T[]
  columns: Columns<T>
  /** Identifies a row, so that an open dialog stays with it. */
  toKey: (row: T) => string | number
  /** Shown instead of a table without rows. */
  empty?: ComponentChildren
}

/** A table. */
export function Table<T>({ rows, columns, toKey, empty }: TableProps<T>) {
  if (rows.length === 0) return <>{empty}</>
  const all = Object.entries(columns).map(([heading, cell]) => ({
    label: heading.replace(/^[#_]/, ''),
    kind: { '#': 'number', _: 'buttons' }[heading[0]!],
    cell,
  }))
  return (
    <table>
      <thead>
        <tr>
          {all.map(({ label, kind }) => (
            <th key={label} class={kind}>
              <span>{label}</span>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, i) => (
          <tr key={toKey(row)}>
            {all.map(({ label, kind, cell }) => (
              <td key={label} class={kind} data-label={label}>
                <div>{cell(row, i)}</div>
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  )
}

interface PagerProps {
  page: { readonly next?: string | number | undefined; readonly isPartial?: boolean }
  /** The parameter of the address that has the position. Default: `after`. */
  param?: string
  /** Whether the page has no rows. If it is the last of an unfiltered list, the first is opened. */
  isEmpty?: boolean
}

/** The foot of a list. */
export function Pager({ page: { next, isPartial }, param = 'after', isEmpty }: PagerProps) {
  const isFirst = route.value.params[param] === undefined
  const isGone = isEmpty && !isFirst && next === undefined && !getListParams(param).filter
  useEffect(() => {
    if (isGone) go(linkWith({ [param]: undefined }), true)
  }, [isGone])
  if (isFirst && next === undefined && !isPartial) return null
  return (
    <div class="pager">
      <span class="muted">
        {isPartial && 'Some keys were not read: you may not, or there are too many.'}
      </span>
      {!isFirst && (
        <a class="button" href={linkWith({ [param]: undefined })}>
          First page
        </a>
      )}
      {next !== undefined && (
        <a class="button" href={linkWith({ [param]: next })}>
          Next page
        </a>
      )}
    </div>
  )
}
