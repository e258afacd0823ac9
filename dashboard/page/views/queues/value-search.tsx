/** Searches the values of a queue's items in every state. The visitor asks for each step. */

import { type Signal, useSignal } from '@preact/signals'
import { useLayoutEffect } from 'preact/hooks'
import { Name } from '../../components/inline.js'
import { Card, Empty, Loaded } from '../../components/layout.js'
import { Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { actionCount, useQuery } from '../../state/live-query.js'
import { linkWith, past, toSearch } from '../../state/route.js'
import { formatBytes, formatNumber } from '../../text/format.js'
import { StateBadge } from './item-parts.js'
import { IdCell } from './item-value.js'

type Progress = Data<'itemsContaining'>

interface SearchProps {
  path: string
  search: string
}

/** Upper bound on the matches that stay on the page. */
const MATCHES_MAX = 500

/** The card. */
export function ValueSearch(props: SearchProps) {
  const round = useSignal(0)
  const aside = (
    <>
      <button type="button" class="button" onClick={() => round.value++}>
        Search again
      </button>
      <a class="button" href={linkWith({ search: undefined })}>
        Close
      </a>
    </>
  )
  return (
    <Card title="Matching values" aside={aside}>
      <Search key={toSearch({ ...props, ...past.value, round: round.value })} {...props} />
    </Card>
  )
}

/** All steps read one revision, so an action makes the search repeat its steps at a newer one. */
function Search(props: SearchProps) {
  return <Steps key={actionCount.value} wanted={useSignal(1)} {...props} />
}

function Steps({ wanted, ...props }: SearchProps & { wanted: Signal<number> }) {
  const earlier = useSignal<{ count: number; progress?: Progress }>({ count: 0 })
  const { count, progress } = earlier.value
  const { next: after, revision } = progress ?? {}
  const result = useQuery('itemsContaining', { ...props, after, revision }, { isOnce: true })
  const isDue = count + 1 < wanted.value
  useLayoutEffect(() => {
    if (isDue && result.data?.next)
      earlier.value = { count: count + 1, progress: addStep(progress, result.data) }
  }, [isDue, result.data])
  return (
    <Loaded result={result}>
      {(step) => {
        const all = addStep(progress, step)
        return (
          <>
            <Table
              rows={all.matches}
              toKey={({ id, state }) => `${state} ${id}`}
              empty={<Empty text={all.next ? 'No match so far.' : 'No value matches.'} />}
              columns={{
                Id: ({ id }) => <IdCell id={id} />,
                State: ({ state }) => <StateBadge state={state} />,
                Value: ({ excerpt }) => (
                  <code>
                    <Name text={excerpt} />
                  </code>
                ),
              }}
            />
            <div class="pager">
              <span class="muted">
                Searched {formatNumber(all.searched - all.skipped)} of {formatNumber(all.total)}{' '}
                {all.total === 1 ? 'item' : 'items'} ({formatBytes(all.bytes)}).
                {all.skipped > 0 &&
                  ` Skipped ${formatNumber(all.skipped)} whose value was not kept or cannot be read.`}
                {all.isPartial && ' You may not read some keys of this queue.'}
                {all.matches.length === MATCHES_MAX &&
                  ` The last ${MATCHES_MAX} matches are shown.`}
              </span>
              {all.next && (
                <button type="button" class="button" onClick={() => wanted.value++}>
                  Search further
                </button>
              )}
            </div>
          </>
        )
      }}
    </Loaded>
  )
}

function addStep(earlier: Progress | undefined, step: Progress): Progress {
  if (earlier === undefined) return step
  return {
    ...step,
    matches: [...earlier.matches, ...step.matches].slice(-MATCHES_MAX),
    searched: earlier.searched + step.searched,
    skipped: earlier.skipped + step.skipped,
    bytes: earlier.bytes + step.bytes,
    isPartial: earlier.isPartial || step.isPartial,
  }
}
