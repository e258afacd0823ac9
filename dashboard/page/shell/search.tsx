/** The search for views and names. `/` or Ctrl-K opens it. */

import { useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { Dialog } from '../components/dialog.js'
import { Icon } from '../components/icon.js'
import { Name } from '../components/inline.js'
import { Callout } from '../components/layout.js'
import type { Data } from '../state/api.js'
import { useQuery } from '../state/live-query.js'
import { go, linkTo } from '../state/route.js'
import { VIEWS } from '../views/table.js'

const KINDS = {
  services: { view: 'services', noun: 'service' },
  locks: { view: 'locks', noun: 'lock' },
  leaders: { view: 'leaders', noun: 'leader' },
  jobs: { view: 'cron', noun: 'job' },
  queues: { view: 'queues', noun: 'queue' },
}
const MATCHES_MAX = 12
/** The pause in typing after which the names are read. */
const TYPING_MS = 150

/** The button and its dialog. */
export function Search() {
  const isOpen = useSignal(false)
  const setOpen = (value: boolean) => () => {
    isOpen.value = value
  }
  useEffect(() => {
    const listen = (event: KeyboardEvent) => {
      const isTyping = (event.target as Element).matches('textarea, input:not([type=range])')
      const isWanted =
        event.ctrlKey || event.metaKey ? event.key === 'k' : event.key === '/' && !isTyping
      if (!isWanted) return
      event.preventDefault()
      isOpen.value = true
    }
    addEventListener('keydown', listen)
    return () => removeEventListener('keydown', listen)
  }, [])
  return (
    <>
      <button type="button" class="search" onClick={setOpen(true)}>
        <Icon name="search" />
        Search
        <kbd>/</kbd>
      </button>
      {isOpen.value && <SearchDialog onClose={setOpen(false)} />}
    </>
  )
}

function SearchDialog({ onClose }: { onClose: () => void }) {
  const state = useSignal({ text: '', index: 0, isEntered: false })
  const { text, isEntered } = state.value
  const filter = useSignal('')
  useEffect(() => {
    const timer = setTimeout(() => {
      filter.value = text.trim()
    }, TYPING_MS)
    return () => clearTimeout(timer)
  }, [text])
  const result = useQuery('names', { filter: filter.value || undefined }, { isOnce: true })
  const { data, error } = filter.value === text.trim() ? result : ({} as typeof result)
  const isLoading = data === undefined && error === undefined
  const matches = findMatches(text, data ?? [], isLoading)
  const index = Math.min(state.value.index, matches.length - 1)
  const follow = () => {
    go(matches[index]!.href)
    onClose()
  }
  // An Enter that came before the names waits for them.
  useEffect(() => {
    if (isEntered && data) follow()
  }, [isEntered, data])
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: matches.length - 1 }[event.key]
    if (step !== undefined)
      state.value = { text, index: (index + step) % matches.length || 0, isEntered: false }
    else if (event.key !== 'Enter' || event.isComposing) return
    else if (error) follow()
    else state.value = { ...state.value, isEntered: true }
    event.preventDefault()
  }
  return (
    <Dialog label="Search" class="palette" onClose={onClose}>
      <div class="row">
        <input
          role="combobox"
          aria-label="Search"
          aria-expanded="true"
          aria-controls="matches"
          aria-activedescendant={index < 0 ? undefined : `match-${index}`}
          placeholder="A service, worker, lock, job, queue or key"
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => {
            state.value = { text: currentTarget.value, index: 0, isEntered: false }
          }}
          onKeyDown={onKeyDown}
        />
        <button type="button" class="button bare" aria-label="Close" onClick={onClose}>
          <Icon name="close" />
        </button>
      </div>
      {isLoading && (
        <p class="muted" role="status">
          Searching…
        </p>
      )}
      {error && (
        <Callout tone="bad">
          <Name text={error.message} />
        </Callout>
      )}
      <div id="matches" role="listbox" aria-label="Matches">
        {matches.map(({ href, label, kind }, i) => (
          <a
            key={href + kind}
            id={`match-${i}`}
            role="option"
            aria-selected={i === index}
            href={href}
            onClick={onClose}
          >
            <Name text={label} />
            <span class="muted">
              <Name text={kind} />
            </span>
          </a>
        ))}
      </div>
    </Dialog>
  )
}

/** Lists the names that contain the text, the closest first, then the ways to look the text up as it is. */
function findMatches(text: string, names: Data<'names'>, isLoading: boolean) {
  const wanted = text.trim().toLowerCase()
  const rank = ({ label }: { label: string }) => {
    const name = label.toLowerCase()
    return name === wanted ? 0 : name.endsWith(`/${wanted}`) ? 1 : 2
  }
  const known = [
    ...VIEWS.map(({ id, title }) => ({ href: linkTo(id), label: title, kind: 'view' })),
    ...names.map(toMatch),
  ]
    .filter(({ label }) => label.toLowerCase().includes(wanted))
    .sort((a, b) => rank(a) - rank(b))
  if (wanted === '' || isLoading) return known.slice(0, MATCHES_MAX)
  const lookups = Object.values(KINDS).map(({ view, noun }) => ({
    href: linkTo(view, { name: text.trim() }),
    label: text,
    kind: `open as a ${noun}`,
  }))
  return [
    ...known.slice(0, MATCHES_MAX),
    { href: linkTo('keys', { search: text.trim() }), label: text, kind: 'search the keys' },
    ...(known.length === 0 ? lookups : []),
  ]
}

function toMatch(one: Data<'names'>[number]) {
  const { name } = one
  if (one.kind !== 'instances')
    return { href: linkTo(KINDS[one.kind].view, { name }), label: name, kind: KINDS[one.kind].noun }
  const href = linkTo('services', { name: one.service, filter: name })
  return { href, label: name, kind: `instance of ${one.service}` }
}
