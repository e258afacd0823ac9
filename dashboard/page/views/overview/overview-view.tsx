/** The overview: what needs attention, then the services and the leaders. */

import { NameLink } from '../../components/inline.js'
import { Facts, View } from '../../components/layout.js'
import { useQuery } from '../../state/live-query.js'
import { formatNumber } from '../../text/format.js'
import { LockList } from '../locks/locks-view.js'
import { ServiceList } from '../services/services-view.js'
import { Attention } from './attention.js'
import { useCheck } from './use-check.js'

/** For the checks that read what instances have reported. */
const REPORTS_PAUSE_MS = 5_000

/** The view. */
export function OverviewView() {
  const services = useQuery('services')
  const checks = {
    jobs: useCheck('checkJobs'),
    queues: useCheck('checkQueues'),
    locks: useCheck('checkLocks'),
    leaders: useCheck('checkLeaders', { pauseMs: REPORTS_PAUSE_MS }),
    'sets of shards': useCheck('checkShards', { pauseMs: REPORTS_PAUSE_MS }),
    'running services': useCheck('checkInstances'),
    'known services': useCheck('checkServices', { pauseMs: REPORTS_PAUSE_MS }),
    services: useCheck('checkLosses', { pauseMs: REPORTS_PAUSE_MS }),
  }
  const { items, next } = services.data ?? {}
  const count = (view: string, value: number | undefined, hasMore: boolean) =>
    value === undefined ? (
      '…'
    ) : (
      <NameLink view={view} params={{}} text={formatNumber(value) + (hasMore ? '+' : '')} />
    )
  return (
    <View title="Overview" command={{ words: ['services'] }}>
      <Attention checks={checks} />
      <Facts
        facts={{
          'Instances up': count(
            'services',
            items?.reduce((sum, { up, workers }) => sum + up + workers, 0),
            next !== undefined,
          ),
          'Held locks': count('locks', checks.locks.checked, checks.locks.hasMore),
          Jobs: count('cron', checks.jobs.checked, checks.jobs.hasMore),
          Queues: count('queues', checks.queues.checked, checks.queues.hasMore),
        }}
      />
      <ServiceList result={services} rowsMax={8} />
      <LockList kind="leaders" />
    </View>
  )
}
