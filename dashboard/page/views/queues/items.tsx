/** The items of a queue. */

import { useSignal } from '@preact/signals'
import { Action } from '../../components/action.js'
import { Details } from '../../components/failure.js'
import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Name, When } from '../../components/inline.js'
import { Card, Empty, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { abbreviate, countOf } from '../../text/format.js'
import { ItemActions, ItemSections, ItemState } from './item-parts.js'
import { IdCell, ValueCell } from './item-value.js'

type Item = Data<'queueItems'>['items'][number]

/** The card. */
export function Items({ queue }: { queue: Data<'queue'> }) {
  const result = useQuery('queueItems', { path: queue.path, ...getListParams() })
  const opened = useSignal<Item | undefined>(undefined)
  const open = (item?: Item) => {
    opened.value = item
  }
  return (
    <Card
      title="Items"
      aside={
        <>
          <Filter by="id, group, value or error" />
          {!getListParams().filter && <Purge {...queue} />}
        </>
      }
    >
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ id }) => id}
              empty={showNoMatch(page) ?? <Empty text="There are no items." />}
              columns={{
                Id: (item) => <IdCell {...item} />,
                Value: (item) => <ValueCell {...item} />,
                State: (item) => (
                  <>
                    <ItemState {...item} />
                    {item.progress !== undefined && (
                      <div class="muted">
                        progress <Name text={abbreviate(JSON.stringify(item.progress), 40)} />
                      </div>
                    )}
                  </>
                ),
                Enqueued: ({ enqueuedMs }) => <When ms={enqueuedMs} />,
                '#Priority': ({ priority }) => priority,
                '#Attempts': ({ attempts }) => attempts,
                _Actions: (item) => (
                  <>
                    <button type="button" class="button" onClick={() => open(item)}>
                      Details
                    </button>
                    <ItemActions {...item} path={queue.path} />
                  </>
                ),
              }}
            />
            <Pager page={page} isEmpty={page.items.length === 0} />
          </>
        )}
      </Loaded>
      {opened.value && (
        <Details title={`Item ${opened.value.id}`} onClose={() => open()}>
          <ItemSections {...opened.value} />
        </Details>
      )}
    </Card>
  )
}

function Purge({ name, path, depth, inflight }: Data<'queue'>) {
  if (depth <= inflight) return null
  return (
    <Action
      label="Purge"
      action="purgeQueue"
      params={{ path }}
      question={`Delete ${countOf(depth - inflight, 'waiting item')} from the queue '${name}'?`}
      command={{ words: ['queue', 'purge'], names: [`./${path}`] }}
      isDestructive
    >
      <p>
        All ready and delayed items are deleted, including those that arrive before you confirm.
        Items in flight and dead letters stay.
      </p>
    </Action>
  )
}
