/** One lock or election: its holders, its waiters in order, and its earlier holders. */

import type { FailingWork } from '../../../../recipes/inspect/summaries.js'
import { MoreLink } from '../../components/abridged.js'
import { Action } from '../../components/action.js'
import { FailureReport } from '../../components/failure.js'
import { Badge, Name, NameLink, When } from '../../components/inline.js'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { linkTo } from '../../state/route.js'
import { countOf, formatId } from '../../text/format.js'
import { Ends, nameOwner, Owner, Since } from './owner.js'
import { Terms } from './terms.js'

type Lock = NonNullable<Data<'lock'>['held']>

/** The view. */
export function LockView({ name, isLeader }: { name: string; isLeader: boolean }) {
  const result = useQuery('lock', { name, isLeader })
  const { failing } = result.data?.held ?? {}
  const held = result.data?.held?.holders.length === 0 && failing ? undefined : result.data?.held
  const state = isLeader ? ['no leader', 'has a leader'] : ['free', 'held']
  return (
    <View
      title={result.data?.name ?? name.replace(/^\.\//, '')}
      parent={{ view: 'locks', title: 'Locks and leaders' }}
      badges={result.data && <Badge tone={held ? 'info' : 'plain'}>{state[held ? 1 : 0]}</Badge>}
      command={{ words: [isLeader ? 'leaders' : 'locks'], names: [name] }}
    >
      <Loaded result={result}>
        {({ path }) => (
          <>
            {failing && <LastFailure failing={failing} />}
            <Card title={isLeader ? 'Leader and candidates' : 'Holder and waiters'}>
              {held ? (
                <Contenders lock={held} isLeader={isLeader} />
              ) : (
                <Empty
                  text={isLeader ? 'The election has no candidate.' : 'The lock has no holder.'}
                />
              )}
            </Card>
            <Terms path={path} title={isLeader ? 'Earlier leaders' : 'Earlier holders'} />
          </>
        )}
      </Loaded>
    </View>
  )
}

/** The card with the last error of a callback. */
export function LastFailure({ failing, of }: { failing: FailingWork; of?: string | undefined }) {
  return (
    <Card title="Last failure" aside={of && <Name text={of} />}>
      <div class="padded">
        <p>
          {countOf(failing.count, 'failure')}, the last on <Name text={failing.instance} />{' '}
          <When ms={failing.atMs} />.
        </p>
        <FailureReport failure={failing.failure} />
      </div>
    </Card>
  )
}

function Contenders({ lock, isLeader }: { lock: Lock; isLeader: boolean }) {
  const { name, path, holders, waiters, waiting } = lock
  return (
    <>
      <Table
        rows={[...holders, ...waiters]}
        toKey={({ key }) => key}
        columns={{
          Owner: (one) => <Owner {...one} />,
          State: ({ state, access, permits }, i) => (
            <>
              {state === 'holding' ? (
                <Badge tone="good">{isLeader ? 'leading' : 'holding'}</Badge>
              ) : (
                <Badge>waiting, no. {i - holders.length + 1}</Badge>
              )}{' '}
              {access ?? (permits && countOf(permits, 'permit'))}
            </>
          ),
          Since: (one) => <Since {...one} />,
          ...(lock.kind === 'hold' && { Ends }),
          Lease: ({ leaseId }) =>
            leaseId === '0' ? (
              'none'
            ) : (
              <NameLink
                text={formatId(leaseId)}
                view="leases"
                params={{ name: formatId(leaseId) }}
              />
            ),
          '#Fencing token': ({ fencingToken }) => fencingToken,
          _Actions: (one) =>
            one.state === 'holding' && (
              <Action
                label="Release"
                action="releaseLock"
                params={{ path, fencingToken: one.fencingToken }}
                question={`Take '${name}' from ${nameOwner(one)}?`}
                command={{
                  words: ['locks', 'release', `--token=${one.fencingToken}`],
                  names: [`./${path}`],
                }}
                isDestructive
              >
                <p>
                  The next in line takes over at once, while the holder may still be working. Only
                  fencing tokens protect a resource from that.
                </p>
              </Action>
            ),
        }}
      />
      {waiting > waiters.length && (
        <div class="pager">
          <MoreLink
            count={waiting - waiters.length}
            href={linkTo('keys', { search: `${path}/` })}
          />
        </div>
      )}
    </>
  )
}
