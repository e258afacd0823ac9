/** The groups of a queue. */

import { Filter, getListParams, linkToFilter, showNoMatch } from '../../components/filter.js'
import { Name } from '../../components/inline.js'
import { Card, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { useQuery } from '../../state/live-query.js'
import { formatNumber } from '../../text/format.js'
import { IdCell } from './item-value.js'

/** The card, unless the queue has no groups. */
export function ItemGroups({ path }: { path: string }) {
  const { after, filter } = getListParams('groups')
  const result = useQuery('itemGroups', { path, after, filter })
  if (!after && !filter && !result.data?.items.length && !result.data?.next) return null
  return (
    <Card title="Groups" aside={<Filter param="groups" />}>
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ name }) => name}
              empty={showNoMatch(page, 'groups')}
              columns={{
                Group: ({ name }) => (
                  <a href={linkToFilter(name)}>
                    <Name text={name} />
                  </a>
                ),
                'Held by dead letter': ({ heldBy }) =>
                  heldBy.map((id) => <IdCell key={id} id={id} />),
                '#Waiting': ({ waiting }) => formatNumber(waiting),
                '#Active': ({ active }) => formatNumber(active),
              }}
            />
            <Pager page={page} isEmpty={page.items.length === 0} param="groups" />
          </>
        )}
      </Loaded>
    </Card>
  )
}
