/** The leases with their countdown and their keys. */

import { useMemo } from 'preact/hooks'
import { MoreLink } from '../../components/abridged.js'
import { Muted, NameLink } from '../../components/inline.js'
import { Callout, Card, Empty, Facts, Loaded, View } from '../../components/layout.js'
import { Meter } from '../../components/meter.js'
import { Pager, Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { tickMs, useQuery } from '../../state/live-query.js'
import { linkTo, past, route } from '../../state/route.js'
import { countOf, formatNumber, formatSpan } from '../../text/format.js'
import { formatKey, KeyLink } from './key-links.js'

type Lease = Data<'leases'>['items'][number]

const DENIED = 'You may not read all keys of this lease.'

/** The list, or the lease that the address names. */
export function LeasesView() {
  const { name, after } = route.value.params
  return (
    <View
      title={name ? `Lease ${name}` : 'Leases'}
      parent={name ? { view: 'leases', title: 'Leases' } : { view: 'keys', title: 'Keys' }}
      command={
        name
          ? { words: ['lease', 'timetolive', '--keys'], names: [name] }
          : { words: ['lease', 'list'] }
      }
    >
      {past.value && <Callout tone="warn">Leases have no history. This is the present.</Callout>}
      {name ? <One name={name} after={after} /> : <List after={after} />}
    </View>
  )
}

function List({ after }: { after: string | undefined }) {
  const result = useQuery('leases', { after }, { isPresent: true })
  return (
    <Card
      title="Leases"
      aside={result.data && <Muted>{countOf(result.data.count, 'lease')}</Muted>}
    >
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ id }) => id}
              empty={<Empty text="There are no leases." code="await app.client.lease.grant(60)" />}
              columns={{
                Lease: ({ id }) => <NameLink text={id} view="leases" params={{ name: id }} />,
                'Expires in': (lease) => <Countdown lease={lease} />,
                Keys: (lease) => <Preview {...lease} />,
              }}
            />
            <Pager page={page} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function Preview({ id, keys, keyCount }: Lease) {
  if (!keyCount) return <Muted>{keyCount === 0 ? 'none' : DENIED}</Muted>
  return (
    <>
      {keys.map((key) => (
        <div key={formatKey(key)}>
          <KeyLink to={key} />
        </div>
      ))}
      <MoreLink count={keyCount - keys.length} href={linkTo('leases', { name: id })} />
    </>
  )
}

function One({ name, after }: { name: string; after: string | undefined }) {
  const result = useQuery('lease', { name, after }, { isPresent: true })
  return (
    <Loaded result={result}>
      {(lease) => (
        <>
          <Facts
            facts={{
              'Expires in': <Countdown lease={lease} />,
              Keys: lease.keyCount && formatNumber(lease.keyCount),
            }}
          />
          <Card title="Keys of the lease">
            <Table
              rows={lease.keys}
              toKey={formatKey}
              empty={
                <Empty text={lease.keyCount === undefined ? DENIED : 'The lease has no keys.'} />
              }
              columns={{ Key: (key) => <KeyLink to={key} /> }}
            />
            <Pager page={lease} />
          </Card>
        </>
      )}
    </Loaded>
  )
}

/** Counts down between two responses. A lease that runs out meanwhile may have been renewed. */
function Countdown({ lease }: { lease: Lease }) {
  const receivedMs = useMemo(() => Date.now(), [lease])
  const passed = Math.floor(Math.max(0, tickMs.value - receivedMs) / 1_000)
  const isOutdated = passed > lease.ttlSeconds
  const seconds = lease.ttlSeconds - (isOutdated ? 0 : passed)
  const share = seconds / lease.grantedTtlSeconds
  return (
    <Meter share={share} tone={isOutdated ? 'plain' : 'info'}>
      {formatSeconds(seconds)}{' '}
      <Muted>
        of {formatSeconds(lease.grantedTtlSeconds)}
        {isOutdated && `, ${formatSeconds(passed)} ago`}
      </Muted>
    </Meter>
  )
}

/** Shows the seconds too, below an hour. */
function formatSeconds(seconds: number): string {
  if (seconds < 60) return `${seconds}s`
  return formatSpan(seconds * 1_000) + (seconds < 3_600 && seconds % 60 ? `${seconds % 60}s` : '')
}
