/** The dead letters of a queue, counted by error. An error links to its letters. */

import { getListParams } from '../../components/filter.js'
import { Name, When } from '../../components/inline.js'
import { Card, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { useQuery } from '../../state/live-query.js'
import { linkWith } from '../../state/route.js'
import { abbreviate, formatNumber } from '../../text/format.js'
import { showChosenError } from './dead-letters.js'

/** The card. */
export function DeadErrors({ path }: { path: string }) {
  const result = useQuery('deadLetterErrors', { path, ...getListParams('errors') })
  return (
    <Card title="Most frequent errors">
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ pattern }) => pattern}
              columns={{
                Error: ({ error, pattern, example }) => (
                  <>
                    <a
                      href={linkWith({ pattern, dead: undefined, deadFilter: undefined })}
                      onClick={showChosenError}
                    >
                      <Name text={abbreviate(error) || 'unknown'} />
                    </a>
                    {example !== error && (
                      <div class="muted">
                        such as <Name text={abbreviate(example)} />
                      </div>
                    )}
                  </>
                ),
                Latest: ({ lastMs }) => <When ms={lastMs || undefined} />,
                '#Dead letters': ({ count }) => formatNumber(count),
              }}
            />
            <Pager page={page} isEmpty={page.items.length === 0} param="errors" />
          </>
        )}
      </Loaded>
    </Card>
  )
}
