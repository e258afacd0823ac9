/** The items of a queue that are done or were cancelled. */

import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Name } from '../../components/inline.js'
import { Card, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { useQuery } from '../../state/live-query.js'
import { abbreviate } from '../../text/format.js'
import { ItemActions, ItemState } from './item-parts.js'
import { IdCell, ValueCell } from './item-value.js'

/** The card. */
export function FinishedItems({ path }: { path: string }) {
  const result = useQuery('finishedItems', { path, ...getListParams('done') })
  return (
    <Card title="Finished" aside={<Filter param="done" by="id" />}>
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ id }) => id}
              empty={showNoMatch(page, 'done')}
              columns={{
                Id: (item) => <IdCell {...item} />,
                Value: (item) => <ValueCell {...item} />,
                State: (item) => <ItemState {...item} />,
                Result: (item) => (
                  <code>
                    <Name
                      text={abbreviate(item.problem ?? JSON.stringify(item.result) ?? '', 80)}
                    />
                  </code>
                ),
                '#Attempts': ({ attempts }) => attempts,
                _Actions: (item) => <ItemActions {...item} path={path} />,
              }}
            />
            <Pager page={page} isEmpty={page.items.length === 0} param="done" />
          </>
        )}
      </Loaded>
    </Card>
  )
}
