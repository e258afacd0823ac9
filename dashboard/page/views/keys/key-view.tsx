/** One key: its value, revisions, lease and history. */

import { Action } from '../../components/action.js'
import { Code } from '../../components/code.js'
import { Badge, Muted, When } from '../../components/inline.js'
import { Callout, Card, Empty, Facts, Loaded, View } from '../../components/layout.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { past } from '../../state/route.js'
import { formatBytes, formatNumber } from '../../text/format.js'
import { CreateKey, EditKey } from './key-editor.js'
import { KeyHistory } from './key-history.js'
import { formatKey, LeaseLink, readRouteKey, Trail } from './key-links.js'

/** The view. */
export function KeyView() {
  const key = readRouteKey('name')
  const params = { name: key.text, hex: key.isHex }
  const result = useQuery('key', params)
  const found = result.data?.found
  // A command line cannot carry a binary key.
  const toCommand = (word: string) =>
    key.isHex ? {} : { command: { words: [word], names: [key.text] } }
  const actions = found ? (
    <>
      {!found.value.isCut && (
        <EditKey name={key} value={found.value} modRevision={found.modRevision} />
      )}
      <Action
        label="Delete"
        action="deleteKey"
        params={{ ...params, modRevision: found.modRevision }}
        question={`Delete the key '${formatKey(key)}'?`}
        isDestructive
        {...toCommand('del')}
      >
        <p>The key is deleted only if it is still at revision {found.modRevision}.</p>
      </Action>
    </>
  ) : (
    result.data && <CreateKey start={key} />
  )
  const missing = past.value
    ? 'The key did not exist at this moment.'
    : 'The key does not exist. If it was deleted, move the time slider back to see it.'
  return (
    <View title={formatKey(key)} actions={actions} {...toCommand('get')}>
      <Trail trail={result.data?.trail} />
      <Loaded result={result}>
        {() =>
          found ? (
            <>
              <Value {...found} />
              <KeyHistory params={params} />
            </>
          ) : (
            <Card title="Value">
              <Empty text={missing} />
            </Card>
          )
        }
      </Loaded>
    </View>
  )
}

function Value(found: NonNullable<Data<'key'>['found']>) {
  const { version, createRevision, modRevision, createdMs, modifiedMs, bytes } = found
  return (
    <>
      <Facts
        facts={{
          Version: formatNumber(version),
          [`Changed at revision ${modRevision}`]: <When ms={modifiedMs} />,
          [`Created at revision ${createRevision}`]: <When ms={createdMs} />,
          Lease: <LeaseLink id={found.lease} />,
        }}
      />
      <Card
        title="Value"
        aside={
          <>
            <Muted>{formatBytes(bytes)}</Muted>
            <Badge>{found.format}</Badge>
          </>
        }
      >
        {found.value.isCut && (
          <Callout tone="warn">
            This is only the start of the value, so it cannot be edited here. Use conclave get and
            conclave put.
          </Callout>
        )}
        <div class="padded">
          {bytes === 0 ? <Muted>The value is empty.</Muted> : <Code text={found.shown} />}
        </div>
      </Card>
    </>
  )
}
