/** All views, in the order of the navigation. */

import type { FunctionComponent } from 'preact'
import type { IconName } from '../components/icon.js'
import { ClusterView } from './cluster/cluster-view.js'
import { CronView } from './cron/cron-view.js'
import { KeysView } from './keys/keys-view.js'
import { LeasesView } from './keys/leases-view.js'
import { LocksView } from './locks/locks-view.js'
import { ShardsView } from './locks/shards-view.js'
import { OverviewView } from './overview/overview-view.js'
import { QueuesView } from './queues/queues-view.js'
import { ServicesView } from './services/services-view.js'

interface ViewEntry {
  readonly id: IconName
  readonly title: string
  /** Whether it follows the time slider. */
  readonly hasPast: boolean
  /** Components by the name in the address. */
  readonly routes: Readonly<Record<string, FunctionComponent>>
}

/** The entries of the navigation. */
export const VIEWS: readonly ViewEntry[] = [
  { id: 'overview', title: 'Overview', hasPast: true, routes: { overview: OverviewView } },

  { id: 'services', title: 'Services', hasPast: true, routes: { services: ServicesView } },

  {
    id: 'locks',
    title: 'Locks and leaders',
    hasPast: true,
    routes: { locks: LocksView, leaders: LocksView },
  },

  { id: 'shards', title: 'Shards', hasPast: true, routes: { shards: ShardsView } },

  { id: 'cron', title: 'Cron', hasPast: true, routes: { cron: CronView } },

  { id: 'queues', title: 'Queues', hasPast: true, routes: { queues: QueuesView } },

  { id: 'keys', title: 'Keys', hasPast: true, routes: { keys: KeysView, leases: LeasesView } },

  { id: 'cluster', title: 'Cluster', hasPast: false, routes: { cluster: ClusterView } },
]

/** Returns the entry that a name in the address belongs to. */
export function findView(name: string): ViewEntry | undefined {
  return VIEWS.find(({ routes }) => Object.hasOwn(routes, name))
}
