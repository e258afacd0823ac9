/** The earlier holders of a lock, as a timeline and as a table. */

import { Badge, When } from '../../components/inline.js'
import { Card, Empty, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { Timeline } from '../../components/timeline.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { linkWith, route } from '../../state/route.js'
import { formatClock, formatNumber, formatSpan } from '../../text/format.js'
import { nameOwner, Owner } from './owner.js'

type Term = Data<'terms'>['items'][number]

/** The card. */
export function Terms({ path, title }: { path: string; title: string }) {
  const { before } = route.value.params
  const result = useQuery('terms', { path, before }, { isOnce: before !== undefined })
  return (
    <Card title={title}>
      <Loaded result={result}>
        {(terms, nowMs) => (
          <>
            <TermTimeline terms={terms} nowMs={before === undefined ? nowMs : undefined} />
            <Table
              rows={terms.items}
              toKey={({ key, fencingToken }) => `${fencingToken}/${key}`}
              empty={
                <Empty
                  text={`There was none since revision ${formatNumber(terms.firstRevision)}.`}
                />
              }
              columns={{
                Owner: (term) => <Owner {...term} />,
                From: (term) => (
                  <a href={linkToTerm(term)} title="Show the cluster at this moment">
                    {term.isCut && 'before '}
                    {term.fromMs === undefined ? (
                      `revision ${term.fromRevision}`
                    ) : (
                      <When ms={term.fromMs} />
                    )}
                  </a>
                ),
                Held: (term) =>
                  term.toRevision === undefined ? (
                    <Badge tone="good">
                      {before === undefined ? 'still held' : 'held at the end of this page'}
                    </Badge>
                  ) : (
                    describeLength(term)
                  ),
                '#Fencing token': ({ fencingToken }) => fencingToken,
              }}
            />
            <Pager page={{ next: terms.before, isPartial: terms.isPartial }} param="before" />
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** @param nowMs undefined on a later page, which ends with its last term. */
function TermTimeline({ terms, nowMs }: { terms: Data<'terms'>; nowMs: number | undefined }) {
  const hasTimes = terms.items.every(
    ({ fromMs, toMs, toRevision }) => fromMs && (toMs || !toRevision),
  )
  const lastMs = Math.max(nowMs ?? 0, ...terms.items.map(({ fromMs = 0, toMs = fromMs }) => toMs))
  const end = hasTimes ? lastMs : terms.revision
  const bars = terms.items.map((term) => ({
    lane: nameOwner(term),
    from: hasTimes ? term.fromMs! : term.fromRevision,
    to: (hasTimes ? term.toMs : term.toRevision) ?? end,
    tone: term.toRevision === undefined ? ('good' as const) : ('info' as const),
    title: `Fencing token ${term.fencingToken}`,
    href: linkToTerm(term),
  }))
  return (
    <Timeline
      bars={bars}
      to={end}
      formatTick={hasTimes ? formatClock : (one) => `revision ${one}`}
    />
  )
}

function linkToTerm({ fromRevision }: Term): string {
  return linkWith({ rev: fromRevision, before: undefined })
}

/** Times of revisions are accurate to about a second. */
function describeLength({ fromMs, toMs, toRevision, isCut }: Term): string {
  if (fromMs === undefined || toMs === undefined) return `until revision ${toRevision}`
  if (toMs - fromMs < 1_000) return isCut ? 'unknown' : 'under 1s'
  return `${isCut ? 'at least ' : ''}${formatSpan(toMs - fromMs)}`
}
