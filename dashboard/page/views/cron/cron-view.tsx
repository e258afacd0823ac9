/** The lists of jobs and of their groups. */

import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Badge, Muted, Name, NameLink, When } from '../../components/inline.js'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { go, linkWith, route } from '../../state/route.js'
import { escapeText, formatNumber } from '../../text/format.js'
import { JobState, Outcome } from './job-state.js'
import { JobView } from './job-view.js'
import { PauseAction } from './pauses.js'
import { Schedule } from './schedule.js'

/** The lists, or the job that the address names. */
export function CronView() {
  const { name } = route.value.params
  return name ? <JobView name={name} /> : <Lists />
}

function Lists() {
  const { groups: afterGroup } = route.value.params
  const group = route.value.params['group'] || undefined
  const jobs = useQuery('jobs', { group, ...getListParams() })
  const groups = useQuery('cronGroups', { after: afterGroup })
  const names = groups.data?.items.map(({ name }) => name) ?? []
  return (
    <View title="Cron" command={{ words: ['cron', 'ls'], names: group ? [group] : [] }}>
      <Card
        title="Jobs"
        aside={
          <>
            <Filter />
            <GroupFilter names={names} group={group} />
          </>
        }
      >
        <Loaded result={jobs}>{(page) => <Jobs page={page} />}</Loaded>
      </Card>
      {groups.data?.items.length !== 0 && (
        <Card title="Groups">
          <Loaded result={groups}>{(page) => <Groups page={page} />}</Loaded>
        </Card>
      )}
    </View>
  )
}

function GroupFilter({ names, group }: { names: string[]; group: string | undefined }) {
  const choose = (name: string) => go(linkWith({ group: name || undefined, after: undefined }))
  return (
    <select
      aria-label="Group"
      style={{ maxWidth: '220px' }}
      value={group ?? ''}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      <option value="">All groups</option>
      {[...new Set(group ? [...names, group] : names)].map((name) => (
        <option key={name} value={name}>
          {escapeText(name)}
        </option>
      ))}
    </select>
  )
}

function Jobs({ page }: { page: Data<'jobs'> }) {
  return (
    <>
      <Table
        rows={page.items}
        toKey={({ name }) => name}
        empty={
          showNoMatch(page) ?? (
            <Empty
              text="There are no jobs."
              code="await app.schedule('invoices', '0 6 * * mon-fri', () => sendInvoices())"
            />
          )
        }
        columns={{
          Job: ({ name }) => <NameLink text={name} view="cron" params={{ name }} />,
          Schedule: (job) => <Schedule job={job} />,
          'Next run': ({ nextMs }) => (nextMs ? <When ms={nextMs} /> : <Muted>none</Muted>),
          'Last run': ({ last }) =>
            last ? (
              <>
                <Outcome {...last} /> <When ms={last.endedMs} />
              </>
            ) : (
              <Muted>none</Muted>
            ),
          State: (job) => <JobState job={job} />,
        }}
      />
      <Pager page={page} />
    </>
  )
}

function Groups({ page }: { page: Data<'cronGroups'> }) {
  return (
    <>
      <Table
        rows={page.items}
        toKey={({ path }) => path}
        columns={{
          Group: ({ name }) => <NameLink text={name} view="cron" params={{ group: name }} />,
          State: ({ paused }) =>
            paused ? (
              <>
                <Badge tone="warn">paused</Badge> <When ms={paused.atMs} />
                <Name text={paused.note && `: ${paused.note}`} />
              </>
            ) : (
              <Muted>active</Muted>
            ),
          '#Jobs': ({ jobs }) => formatNumber(jobs),
          '#Instances': ({ nodeCount }) => formatNumber(nodeCount),
          _Actions: ({ name, paused }) => <PauseAction name={name} isPaused={!!paused} isGroup />,
        }}
      />
      <Pager page={page} param="groups" />
    </>
  )
}
