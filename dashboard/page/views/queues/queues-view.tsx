/** The list of queues. */

import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Badge, NameLink } from '../../components/inline.js'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { useQuery } from '../../state/live-query.js'
import { route } from '../../state/route.js'
import { formatNumber, toExactName, toShownName } from '../../text/format.js'
import { describeAge, QueueState } from './queue-state.js'
import { QueueView } from './queue-view.js'

/** The list, or the queue that the address names. */
export function QueuesView() {
  const { name } = route.value.params
  return name ? <QueueView name={name} /> : <List />
}

function List() {
  const result = useQuery('queues', getListParams())
  return (
    <View title="Queues" command={{ words: ['queue', 'ls'] }}>
      <Card title="All queues" aside={<Filter />}>
        <Loaded result={result}>
          {(page, nowMs) => (
            <>
              <Table
                rows={page.items}
                toKey={({ path }) => path}
                empty={
                  showNoMatch(page) ?? (
                    <Empty
                      text="There are no queues."
                      code="await app.queue('mails').enqueue({ to: 'ada@example.com' })"
                    />
                  )
                }
                columns={{
                  Queue: (queue) => (
                    <NameLink
                      text={toShownName(queue, page.items)}
                      view="queues"
                      params={{ name: toExactName(queue, page.items) }}
                    />
                  ),
                  State: (queue) => <QueueState {...queue} />,
                  '#Depth': ({ depth }) => formatNumber(depth),
                  '#In flight': ({ inflight }) => formatNumber(inflight),
                  '#Oldest item': (queue) => describeAge(queue, nowMs),
                  '#Dead letters': ({ dead }) =>
                    dead > 0 ? <Badge tone="bad">{formatNumber(dead)}</Badge> : 0,
                  '#Consumers': ({ consumers }) => formatNumber(consumers),
                }}
              />
              <Pager page={page} />
            </>
          )}
        </Loaded>
      </Card>
    </View>
  )
}
