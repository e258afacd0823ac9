/** The filter of a list. The address has its text, next to the position in the list. */

import { useLayoutEffect, useRef } from 'preact/hooks'
import { go, linkWith, route } from '../state/route.js'
import { Empty } from './layout.js'

interface ListProps {
  /** As for `Pager`. Default: `after`. */
  param?: string
}

function toFilterParam(param: string): string {
  return param === 'after' ? 'filter' : `${param}Filter`
}

/** Returns the parameters of a list's query. */
export function getListParams(param = 'after') {
  const { params } = route.value
  return { after: params[param], filter: params[toFilterParam(param)] }
}

/** Returns the link to the first page of a list with this filter. */
export function linkToFilter(text: string, param = 'after'): string {
  return linkWith({ [toFilterParam(param)]: text || undefined, [param]: undefined })
}

/** The input for the head of a card. @param by what it compares, such as `name`. */
export function Filter({ param, by = 'name' }: ListProps & { by?: string }) {
  return (
    <SearchInput
      label={`Filter by ${by}`}
      text={getListParams(param).filter}
      toLink={(text) => linkToFilter(text, param)}
    />
  )
}

interface SearchInputProps {
  label: string
  text: string | undefined
  toLink: (text: string) => string
  /** Whether a text names something with its outer whitespace. Default: that is always dropped. */
  isName?: (text: string) => Promise<boolean>
}

/** An input that follows a link on Enter, and when it is cleared. */
export function SearchInput({ label, text = '', toLink, isName }: SearchInputProps) {
  const input = useRef<HTMLInputElement>(null)
  useLayoutEffect(() => {
    input.current!.value = text
  }, [text])
  const search = async (typed: string) => {
    const isKept = typed === typed.trim() || (await isName?.(typed))
    if (input.current?.value === typed) go(toLink(isKept ? typed : typed.trim()))
  }
  return (
    <input
      ref={input}
      type="search"
      size={Math.max(20, label.length)}
      aria-label={label}
      placeholder={label}
      onKeyDown={({ key, isComposing, currentTarget }) =>
        key === 'Enter' && !isComposing && search(currentTarget.value)
      }
      onInput={({ currentTarget }) => currentTarget.value === '' && go(toLink(''))}
    />
  )
}

/** Returns what stands in for an empty page of a filtered list; undefined without a filter. */
export function showNoMatch(
  { next }: { readonly next?: string | undefined },
  param?: string,
  isFiltered = Boolean(getListParams(param).filter),
) {
  if (!isFiltered) return undefined
  if (next) return <Empty text="No match so far. The next page searches further." />
  const isFirst = getListParams(param).after === undefined
  return <Empty text={isFirst ? 'Nothing matches the filter.' : 'There is no further match.'} />
}
