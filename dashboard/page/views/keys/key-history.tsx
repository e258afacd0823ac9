/** The versions of a key, each with its difference from the one before it. */

import type { DiffLine } from '../../../api/keys/line-diff.js'
import { Muted, When } from '../../components/inline.js'
import { Card, Loaded } from '../../components/layout.js'
import { Pager } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { linkTo, route, type Values } from '../../state/route.js'
import { escapeText, formatBytes } from '../../text/format.js'

type Version = Data<'keyVersions'>['versions'][number]

/** The history of the key that `params` names. */
export function KeyHistory({ params }: { params: Values }) {
  const result = useQuery('keyVersions', { ...params, before: route.value.params['before'] })
  return (
    <Card title="History">
      <Loaded result={result}>
        {(page) => (
          <>
            {page.versions.map((one) => (
              <div key={one.modRevision} class="stack padded key-version">
                <div class="row">
                  <h3>Version {one.version}</h3>
                  {one.diff && (
                    <a href={linkTo('keys', { ...params, rev: one.modRevision })}>
                      revision {one.modRevision}
                    </a>
                  )}
                  {one.atMs !== undefined && <When ms={one.atMs} />}
                  <Muted>{formatBytes(one.bytes)}</Muted>
                </div>
                <Change {...one} />
              </div>
            ))}
            {page.isCompacted && <p class="pager muted">Earlier versions have been compacted.</p>}
            <Pager page={page} param="before" />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function Change({ version, diff, isSame, isCut }: Version) {
  if (!diff) return null
  if (isSame) return <Muted>The same value was written again.</Muted>
  const unchanged = version === 1 ? 'The value is empty.' : 'Only the whitespace changed.'
  return (
    <>
      {diff.length > 0 ? (
        <pre class="code key-diff">{diff.map(showLine)}</pre>
      ) : (
        !isCut && <Muted>{unchanged}</Muted>
      )}
      {isCut && <Muted>Only the start of this large value was compared.</Muted>}
    </>
  )
}

function showLine({ kind, text }: DiffLine) {
  const shown = text.replace(/[^\t]+/g, escapeText)
  if (kind === 'added') return <ins class="good">+ {shown}</ins>
  if (kind === 'removed') return <del class="bad">- {shown}</del>
  return <span class={kind === 'gap' ? 'muted' : undefined}>{`  ${shown}`}</span>
}
