/** The lists of leaders, held locks and released locks. */

import { MoreLink } from '../../components/abridged.js'
import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Badge, NameLink, When } from '../../components/inline.js'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { useQuery } from '../../state/live-query.js'
import { linkTo, route } from '../../state/route.js'
import { formatNumber, toExactName } from '../../text/format.js'
import { LockView } from './lock-view.js'
import { Ends, Owner, Since } from './owner.js'

const LISTS = {
  leaders: {
    title: 'Leaders',
    holder: 'Leader',
    waiting: '#Candidates',
    empty: (
      <Empty
        text="There are no leaders."
        code="app.lead('reconciler', ({ signal }) => reconcile(signal))"
      />
    ),
  },
  locks: {
    title: 'Held locks',
    holder: 'Holder',
    waiting: '#Waiting',
    empty: <Empty text="No lock is held." code="await app.lock(['order', 7], () => charge(7))" />,
  },
}

/** The lists, or the lock or election that the address names. */
export function LocksView() {
  const { view, params } = route.value
  if (params['name']) return <LockView name={params['name']} isLeader={view === 'leaders'} />
  return (
    <View title="Locks and leaders" command={{ words: [view] }}>
      <LockList kind="leaders" />
      <LockList kind="locks" />
      <Released />
    </View>
  )
}

/** The card with the leaders, or with the held locks. */
export function LockList({ kind }: { kind: keyof typeof LISTS }) {
  const { title, holder, waiting, empty } = LISTS[kind]
  const result = useQuery(kind, getListParams(kind))
  return (
    <Card title={title} aside={route.value.view !== 'overview' && <Filter param={kind} />}>
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ path }) => path}
              empty={showNoMatch(page, kind) ?? empty}
              columns={{
                Name: (lock) => (
                  <>
                    <NameLink text={lock.name} view={kind} params={{ name: toExactName(lock) }} />{' '}
                    {`${lock.kind}s` !== kind && <Badge>{lock.kind}</Badge>}
                    {lock.failing && <Badge tone="bad">failing</Badge>}
                  </>
                ),
                [holder]: (lock) => (
                  <>
                    {lock.holders[0] && <Owner {...lock.holders[0]} />}{' '}
                    <MoreLink
                      count={lock.holders.length - 1}
                      href={linkTo(kind, { name: toExactName(lock) })}
                    />
                  </>
                ),
                Since: ({ holders }) => <Since {...holders[0]} />,
                ...(page.items.some((lock) => lock.kind === 'hold') && {
                  Ends: ({ holders }: (typeof page.items)[number]) => <Ends {...holders[0]} />,
                }),
                '#Fencing token': ({ holders }) => holders[0]?.fencingToken,
                [waiting]: (lock) => formatNumber(lock.waiting),
              }}
            />
            <Pager page={page} param={kind} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** Most locks are held too briefly to be seen in the list of held ones. */
function Released() {
  const result = useQuery('releasedLocks')
  if (!result.data?.length) return null
  return (
    <Card title="Recently released">
      <Loaded result={result}>
        {(locks) => (
          <Table
            rows={locks}
            toKey={({ path }) => path}
            columns={{
              Name: (lock) => (
                <NameLink
                  text={lock.name}
                  view="locks"
                  params={{ name: toExactName(lock, locks) }}
                />
              ),
              Released: ({ atMs }) => <When ms={atMs} />,
              '#Revision': ({ revision }) => revision,
            }}
          />
        )}
      </Loaded>
    </Card>
  )
}
