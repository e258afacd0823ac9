/** One queue: its figures, its charts, its dead letters and its items. */

import { Action } from '../../components/action.js'
import { SearchInput } from '../../components/filter.js'
import { Muted } from '../../components/inline.js'
import { Facts, Loaded, View } from '../../components/layout.js'
import { type Data, query } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { linkWith, past, route } from '../../state/route.js'
import { formatLimits, formatNumber } from '../../text/format.js'
import { DeadErrors } from './dead-errors.js'
import { DeadLetters } from './dead-letters.js'
import { FinishedItems } from './finished-items.js'
import { FoundItem } from './found-item.js'
import { ItemGroups } from './item-groups.js'
import { Items } from './items.js'
import { QueueCharts } from './queue-charts.js'
import { describeAge, QueueState } from './queue-state.js'
import { ValueSearch } from './value-search.js'

/** The view. */
export function QueueView({ name }: { name: string }) {
  const result = useQuery('queue', { name })
  const { data, error } = result
  const { id, search } = route.value.params
  return (
    <View
      title={data?.name ?? name.replace(/^\.\//, '')}
      parent={{ view: 'queues', title: 'Queues' }}
      badges={data && <QueueState {...data} />}
      actions={
        data && (
          <>
            <SearchInput
              label="Find an item by its id"
              text={id}
              toLink={(text) => linkWith({ id: text || undefined })}
              isName={(text) =>
                query('queueItem', { path: data.path, id: text, ...past.value }).then(
                  () => true,
                  () => false,
                )
              }
            />
            <SearchInput
              label="Search by value"
              text={search}
              toLink={(text) => linkWith({ search: text || undefined })}
            />
            <PauseAction {...data} />
          </>
        )
      }
      command={{ words: ['queue', id ? 'get' : 'peek'], names: id ? [name, id] : [name] }}
    >
      <Loaded result={result}>
        {(queue, nowMs) => (
          <>
            {id && <FoundItem path={queue.path} id={id} />}
            {search && <ValueSearch path={queue.path} search={search} />}
            <Facts
              facts={{
                Depth: formatNumber(queue.depth),
                'In flight': formatNumber(queue.inflight),
                'Oldest item': describeAge(queue, nowMs),
                'Dead letters': formatNumber(queue.dead),
                Consumers: formatNumber(queue.consumers),
                Limits: formatLimits(queue.limits),
              }}
            />
            <QueueCharts queue={queue} nowMs={nowMs} />
            {queue.dead > 1 && <DeadErrors path={queue.path} />}
            {queue.dead > 0 && <DeadLetters queue={queue} />}
            <ItemGroups path={queue.path} />
            <Items queue={queue} />
            {queue.finished > 0 && <FinishedItems path={queue.path} />}
          </>
        )}
      </Loaded>
      {error?.code === 'not-found' && (
        <Muted>An empty queue without consumers has no keys, and cannot be shown.</Muted>
      )}
    </View>
  )
}

function PauseAction({ name, path, paused }: Data<'queue'>) {
  if (paused) return <Action label="Resume" action="resumeQueue" params={{ path }} />
  return (
    <Action
      label="Pause"
      action="pauseQueue"
      params={{ path }}
      question={`Pause the queue '${name}'?`}
      command={{ words: ['queue', 'pause'], names: [`./${path}`] }}
    >
      <p>Consumers finish their items and take no more. Producers can still enqueue.</p>
    </Action>
  )
}
