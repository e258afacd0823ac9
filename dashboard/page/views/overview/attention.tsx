/** The list of what needs attention, most urgent first, and how much has been checked. */

import { useSignal } from '@preact/signals'
import type { Finding } from '../../../../doctor/report.js'
import { Badge, Muted, Name, NameLink } from '../../components/inline.js'
import { Callout, Card, Loaded } from '../../components/layout.js'
import { Table } from '../../components/table.js'
import { useQuery } from '../../state/live-query.js'
import { formatNumber } from '../../text/format.js'
import { formatCommand } from '../../text/shell-words.js'
import { byUrgency, type Check } from './use-check.js'

/** What the subject of a check is, and the view that shows it. The default is the cluster. */
const KINDS: Readonly<Record<string, { noun: string; view: string }>> = {
  jobs: { noun: 'Job', view: 'cron' },
  queues: { noun: 'Queue', view: 'queues' },
  locks: { noun: 'Lock', view: 'locks' },
  leaders: { noun: 'Leader', view: 'leaders' },
  shards: { noun: 'Shards', view: 'shards' },
  services: { noun: 'Service', view: 'services' },
  losses: { noun: 'Service', view: 'services' },
}
/** For each kind, so that many failing jobs do not hide a dead letter. */
const SHOWN_MAX = 20
const CLUSTER_PAUSE_MS = 3_000

interface AttentionProps {
  checks: Readonly<Record<string, Check>>
}

/** The card. */
export function Attention({ checks }: AttentionProps) {
  const cluster = useQuery('checkCluster', {}, { pauseMs: CLUSTER_PAUSE_MS })
  const all = Object.values(checks)
  const notChecked = [...new Set(cluster.data?.notChecked.map(({ check }) => check))]
  const lists: (readonly Finding[])[] = [
    cluster.data?.findings ?? [],
    ...all.map(({ findings }) => findings),
  ]
  const shownMax = useSignal(SHOWN_MAX)
  const showAll = () => {
    shownMax.value = Number.POSITIVE_INFINITY
  }
  const count = lists.flat().length
  const shown = lists
    .flatMap((list) => [...list].sort(byUrgency).slice(0, shownMax.value))
    .sort(byUrgency)
  const isRead = cluster.data && all.every(({ checked }) => checked !== undefined)
  const error = [...all, cluster].find((one) => one.error)?.error
  const isPartial = all.some((one) => one.isPartial)
  const isWhole = all.every(({ hasMore }) => !hasMore)
  return (
    <Card
      title="Needs attention"
      aside={
        count > shown.length && (
          <>
            <Muted>
              {shown.length} of {formatNumber(count)} shown
            </Muted>
            <button type="button" class="link" onClick={showAll}>
              Show all
            </button>
          </>
        )
      }
    >
      <Table
        rows={shown}
        toKey={({ check, subject, problem, detail }) =>
          `${check}/${subject}/${check === 'losses' ? detail : problem.replace(/\d.*/, '') + /^'.*?'/.exec(detail)}`
        }
        columns={{
          Name: ({ check, subject }) => (
            <NameLink
              text={subject.replace(/^\.\//, '')}
              view={KINDS[check]?.view ?? 'cluster'}
              params={KINDS[check] ? { name: subject } : {}}
            />
          ),
          Kind: ({ check }) => KINDS[check]?.noun ?? 'Cluster',
          Problem: ({ severity, problem }) => (
            <Badge tone={severity === 'error' ? 'bad' : 'warn'}>{problem}</Badge>
          ),
          Detail: ({ subject, detail, remedy }) => (
            <>
              <Name text={detail.length > 300 ? `${detail.slice(0, 299)}…` : detail} />
              <div>
                <Muted>{remedy.replaceAll('<job>', () => formatCommand([subject]))}</Muted>
              </div>
            </>
          ),
        }}
      />
      <Loaded result={{ nowMs: 0, data: isRead || undefined, error }}>
        {() =>
          isPartial ? (
            <Callout tone="warn">
              The check is incomplete: you may not read some keys, or there are too many.
            </Callout>
          ) : (
            count === 0 && (
              <Callout tone="good">
                Nothing {!isWhole && 'that was checked '}needs attention.
              </Callout>
            )
          )
        }
      </Loaded>
      {notChecked.length > 0 && (
        <div class="pager">
          <Muted>Not fully checked: {notChecked.join(', ')}. 'conclave doctor' says why.</Muted>
        </div>
      )}
      {Object.entries(checks).map(
        ([nouns, check]) => check.isLimited && <Coverage key={nouns} nouns={nouns} check={check} />,
      )}
    </Card>
  )
}

function Coverage({ nouns, check }: { nouns: string; check: Check }) {
  const { checked = 0, hasMore, isRunning, checkRest } = check
  return (
    <div class="pager">
      <Muted>
        {hasMore
          ? `Checked the first ${formatNumber(checked)} ${nouns}.`
          : `Checked all ${formatNumber(checked)} ${nouns}. The first 100 are checked most often.`}
      </Muted>
      <button type="button" class="button" disabled={isRunning} onClick={checkRest}>
        Check all {nouns}
      </button>
    </div>
  )
}
