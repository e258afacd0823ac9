/** The cluster: its leader, its alarms, its members and its load. */

import { Action } from '../../components/action.js'
import { Badge, Name } from '../../components/inline.js'
import { Callout, Card, Facts, Loaded, View } from '../../components/layout.js'
import { Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { countOf, formatId, formatNumber } from '../../text/format.js'
import { Members } from './members.js'
import { Rates } from './rates.js'

type Cluster = Data<'cluster'>

const PAUSE_MS = 2_000

const ALARMS = {
  'no-space': 'The database or the memory is full. Delete keys and compact, or the alarm returns.',
  corrupt: 'The data of the member differs from that of the others. Replace the member first.',
  unknown: 'This version does not know the alarm.',
}

/** The view. */
export function ClusterView() {
  const result = useQuery('cluster', {}, { isPresent: true, pauseMs: PAUSE_MS })
  return (
    <View title="Cluster" command={{ words: ['endpoint', 'status', '--cluster', '-w', 'table'] }}>
      <Loaded result={result}>
        {(cluster, nowMs) => (
          <>
            <Summary {...cluster} />
            <Alarms {...cluster} />
            <Members {...cluster} />
            <Rates cluster={cluster} nowMs={nowMs} />
          </>
        )}
      </Loaded>
    </View>
  )
}

function nameMember(members: Cluster['members'], id: string): string {
  return members.find((member) => member.id === id)?.name || formatId(id)
}

function describeTolerance({ members, tolerated }: Cluster): string {
  if (tolerated === undefined) return 'unknown'
  if (tolerated < 0) return 'no quorum'
  const isUnsure = members.some(({ state, isLearner }) => state === 'not asked' && !isLearner)
  return `${isUnsure && tolerated > 0 ? 'up to ' : ''}${countOf(tolerated, 'failure')}`
}

function Summary(cluster: Cluster) {
  const { members, leader, term, revision, tolerated = 0, alarms } = cluster
  const { silentEndpoints, foreignEndpoints } = cluster
  const down = members.filter(({ state }) => state === 'unreachable').map(({ name }) => name)
  return (
    <>
      {(tolerated < 0 || alarms.list.length > 0) && (
        <Callout tone="bad">
          The cluster accepts no writes:{' '}
          {tolerated < 0 ? 'no majority of its members stores them.' : 'an alarm is active.'}
        </Callout>
      )}
      {down.length > 0 && (
        <Callout tone="bad">
          The dashboard cannot reach <Name text={down.join(', ')} />.
        </Callout>
      )}
      {foreignEndpoints.length > 0 && (
        <Callout tone="warn">
          Another cluster responds at <Name text={foreignEndpoints.join(', ')} />.
        </Callout>
      )}
      {silentEndpoints.length > 0 && (
        <Callout tone="warn">
          No status from <Name text={silentEndpoints.join(', ')} />, which no member advertises.
        </Callout>
      )}
      <Facts
        facts={{
          Leader: leader ? (
            <Name text={nameMember(members, leader)} />
          ) : revision ? (
            'none'
          ) : (
            'unknown'
          ),
          Tolerates: describeTolerance(cluster),
          Alarms: alarms.problem ? 'unknown' : alarms.list.length || 'none',
          Revision: revision ? formatNumber(revision) : undefined,
          'Raft term': term,
        }}
      />
    </>
  )
}

function Alarms({ alarms: { list, problem }, members }: Cluster) {
  if (problem)
    return (
      <Callout tone="warn">
        <Name text={`Could not read the alarms. ${problem}`} />
      </Callout>
    )
  if (list.length === 0) return null
  return (
    <Card title="Alarms">
      <Table
        rows={list}
        toKey={({ memberId, kind }) => memberId + kind}
        columns={{
          Alarm: ({ kind }) => <Badge tone="bad">{kind}</Badge>,
          Member: ({ memberId }) => <Name text={nameMember(members, memberId)} />,
          Meaning: ({ kind }) => ALARMS[kind],
          _Actions: ({ memberId, kind }) =>
            kind !== 'unknown' && (
              <Action
                label="Disarm"
                action="disarmAlarm"
                params={{ id: memberId, kind }}
                question={`Disarm the ${kind} alarm of '${nameMember(members, memberId)}'?`}
                {...(list.length === 1 && { command: { words: ['alarm', 'disarm'] } })}
                isDestructive
              >
                <p>{ALARMS[kind]}</p>
              </Action>
            ),
        }}
      />
    </Card>
  )
}
