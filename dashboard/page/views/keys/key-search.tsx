/** The results of a search: by prefix at once, and by substring in slices. */

import { useSignal } from '@preact/signals'
import { Name } from '../../components/inline.js'
import { Card, Empty, Loaded } from '../../components/layout.js'
import { Pager } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { route } from '../../state/route.js'
import { formatNumber } from '../../text/format.js'
import { formatKey } from './key-links.js'
import { KeyTable } from './key-table.js'

/** The keys that start with a text. */
export function KeysWithPrefix({ search }: { search: string }) {
  const result = useQuery('keysWithPrefix', { search, after: route.value.params['after'] })
  return (
    <Card title="Keys that start with it">
      <Loaded result={result}>
        {(page) => (
          <>
            <KeyTable keys={page.keys} empty={<Empty text="No key starts with this text." />} />
            <Pager page={page} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** Matches of earlier slices that stay on the page. */
const KEPT_KEYS_MAX = 500

type Progress = Pick<Data<'keysContaining'>, 'keys' | 'searched' | 'next'>

/** The other keys that contain a text. This reads every key, so the visitor asks for each slice. */
export function KeysContaining({ search }: { search: string }) {
  const earlier = useSignal<Progress>({ keys: [], searched: 0, next: undefined })
  const result = useQuery('keysContaining', { search, after: earlier.value.next }, { isOnce: true })
  return (
    <Card title="Other keys that contain it">
      <Loaded result={result}>
        {({ next, reached, isPartial, ...slice }) => {
          const keys = [...earlier.value.keys, ...slice.keys]
          const searched = earlier.value.searched + slice.searched
          const resume = () => {
            earlier.value = { keys: keys.slice(-KEPT_KEYS_MAX), searched, next }
          }
          const empty = next ? 'No match so far.' : 'No other key contains this text.'
          return (
            <>
              <KeyTable keys={keys} empty={<Empty text={empty} />} />
              <div class="pager">
                <span class="muted">
                  Searched {next ? 'the first' : 'all'} {formatNumber(searched)} keys
                  {isPartial && ' that you may read'}
                  {next && reached && <Name text={`, up to ${formatKey(reached)}`} />}.
                  {keys.length > KEPT_KEYS_MAX && ' Only the latest matches are kept.'}
                </span>
                {next && (
                  <button type="button" class="button" onClick={resume}>
                    Search further
                  </button>
                )}
              </div>
            </>
          )
        }}
      </Loaded>
    </Card>
  )
}
