/** The items of a queue. */

import { useSignal } from '@preact/signals'
import { Action } from '../../components/action.js'
import { Details, FailureReport } from '../../components/failure.js'
import { Badge, Name, When } from '../../components/inline.js'
import { Card, Empty, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { route } from '../../state/route.js'
import { countOf } from '../../text/format.js'
import { IdCell, ValueCell, ValueSection } from './item-value.js'

type Item = Data<'queueItems'>['items'][number]

/** The card. */
export function Items({ queue }: { queue: Data<'queue'> }) {
  const result = useQuery('queueItems', { path: queue.path, after: route.value.params['after'] })
  const opened = useSignal<Item | undefined>(undefined)
  const open = (item?: Item) => {
    opened.value = item
  }
  return (
    <Card title="Items" aside={<Purge {...queue} />}>
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ id }) => id}
              empty={<Empty text="There are no items." />}
              columns={{
                Id: ({ id }) => <IdCell id={id} />,
                Value: (item) => <ValueCell {...item} />,
                State: (item) => <ItemState {...item} />,
                Enqueued: ({ enqueuedMs }) => <When ms={enqueuedMs} />,
                '#Priority': ({ priority }) => priority,
                '#Attempts': ({ attempts }) => attempts,
                _Actions: (item) => (
                  <button type="button" class="button" onClick={() => open(item)}>
                    Details
                  </button>
                ),
              }}
            />
            <Pager page={page} />
          </>
        )}
      </Loaded>
      {opened.value && (
        <Details title={`Item ${opened.value.id}`} onClose={() => open()}>
          <ValueSection {...opened.value} />
          {opened.value.error && <FailureReport failure={{ message: opened.value.error }} />}
        </Details>
      )}
    </Card>
  )
}

function ItemState({ state, owner, dueMs }: Item) {
  if (state === 'ready') return <Badge>ready</Badge>
  return state === 'delayed' ? (
    <>
      <Badge tone="warn">delayed</Badge> due <When ms={dueMs} />
    </>
  ) : (
    <>
      <Badge tone="info">in flight</Badge> <Name text={owner ?? ''} />
    </>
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
