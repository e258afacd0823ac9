/** The list of sets of shards, and one set with its shares, owners and problems. */

import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Badge, Name, NameLink } from '../../components/inline.js'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { useQuery } from '../../state/live-query.js'
import { route } from '../../state/route.js'
import { formatNumber, formatShares, SHARD_PROBLEMS } from '../../text/format.js'
import { LastFailure } from './lock-view.js'

/** The list, or the set that the address names. */
export function ShardsView() {
  const { name } = route.value.params
  return name ? <SetView name={name} /> : <SetList />
}

function SetList() {
  const result = useQuery('shardSets', getListParams())
  return (
    <View title="Shards" command={{ words: ['shards'] }}>
      <Card title="Sets" aside={<Filter />}>
        <Loaded result={result}>
          {(page) => (
            <>
              <Table
                rows={page.items}
                toKey={({ path }) => path}
                empty={showNoMatch(page) ?? <Empty text="There are no shards." />}
                columns={{
                  Name: ({ name, problems: [last] }) => (
                    <>
                      <NameLink text={name} view="shards" params={{ name }} />{' '}
                      {last && <Badge tone="bad">{SHARD_PROBLEMS[last.kind]}</Badge>}
                    </>
                  ),
                  '#Shards': ({ size }) => formatNumber(size),
                  '#Without an owner': ({ unowned }) => formatNumber(unowned),
                  '#Instances': ({ shares }) => shares.length,
                  '#Shares': formatShares,
                }}
              />
              <Pager page={page} />
            </>
          )}
        </Loaded>
      </Card>
    </View>
  )
}

function SetView({ name }: { name: string }) {
  const result = useQuery('shards', { name, ...getListParams() })
  const { name: title = name, problems: [last] = [] } = result.data?.set ?? {}
  const command = { words: ['shards'], names: [name] }
  return (
    <View title={title} parent={{ view: 'shards', title: 'Shards' }} command={command}>
      <Loaded result={result}>
        {(page) => (
          <>
            {last && <LastFailure failing={last} of={last.shard} />}
            <Card title="Shares">
              <Table
                rows={page.set.shares}
                toKey={({ instance }) => instance}
                empty={<Empty text="No instance runs this set." />}
                columns={{
                  Instance: ({ instance }) => <Name text={instance} />,
                  '#Shards': ({ shards }) => formatNumber(shards),
                }}
              />
            </Card>
            <Card title="Owners" aside={<Filter by="shard or owner" />}>
              <Table
                rows={page.items}
                toKey={(one) => one.name}
                empty={showNoMatch(page) ?? <Empty text="The set has no shards." />}
                columns={{
                  Shard: (one) => <Name text={one.name} />,
                  Owner: ({ owner }) => (owner ? <Name text={owner} /> : 'none'),
                  '#Fencing token': ({ fencingToken }) => fencingToken,
                }}
              />
              <Pager page={page} />
            </Card>
          </>
        )}
      </Loaded>
    </View>
  )
}
