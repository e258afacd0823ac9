/** The item whose id the address names, in whichever state it is. */

import { useEffect } from 'preact/hooks'
import { Muted, Name, When } from '../../components/inline.js'
import { Card, Loaded } from '../../components/layout.js'
import { useQuery } from '../../state/live-query.js'
import { linkWith } from '../../state/route.js'
import { countOf } from '../../text/format.js'
import { ItemActions, ItemSections, ItemState } from './item-parts.js'

/** The card. */
export function FoundItem({ path, id }: { path: string; id: string }) {
  const result = useQuery('queueItem', { path, id })
  useEffect(() => void scrollTo(0, 0), [id])
  const aside = (
    <>
      {result.data && <ItemActions {...result.data} path={path} />}
      <a class="button" href={linkWith({ id: undefined })}>
        Close
      </a>
    </>
  )
  return (
    <Card title="Item" aside={aside}>
      <Loaded result={result}>
        {(item) => (
          <div class="padded stack">
            <div class="row">
              <strong>
                <Name text={id} />
              </strong>
              <ItemState {...item} />
              <Muted>
                {countOf(item.attempts, 'attempt')}, priority {item.priority}
                {item.group !== undefined && (
                  <>
                    , group <Name text={item.group} />
                  </>
                )}
                {item.enqueuedMs !== undefined && (
                  <>
                    , enqueued <When ms={item.enqueuedMs} />
                  </>
                )}
              </Muted>
            </div>
            <ItemSections {...item} />
          </div>
        )}
      </Loaded>
    </Card>
  )
}
