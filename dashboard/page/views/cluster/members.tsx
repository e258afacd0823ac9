/** The table of members, with their sizes against their limits. */

import { Action } from '../../components/action.js'
import { Badge, Muted, Name } from '../../components/inline.js'
import { Card } from '../../components/layout.js'
import { Meter } from '../../components/meter.js'
import { Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { formatBytes, formatId, formatNumber } from '../../text/format.js'

type Member = Data<'cluster'>['members'][number]

/** The card. */
export function Members({ members, leader }: Data<'cluster'>) {
  const canMove = members.some(({ id, state }) => id === leader && state === 'up')
  const notes = members.flatMap(({ name, state, problems }) => {
    const isOutside = state === 'not asked' && problems.length === 0
    const all = isOutside
      ? ["not among the dashboard's endpoints. Add it to see its status."]
      : problems
    return all.map((text) => `${name}: ${text}`)
  })
  return (
    <Card title="Members">
      <Table
        rows={members}
        toKey={({ id }) => id}
        columns={{
          Member: ({ id, name, address }) => (
            <>
              <strong title={`Member id ${formatId(id)}`}>
                <Name text={name} />
              </strong>
              <div class="muted">
                <Name text={address ?? ''} />
              </div>
            </>
          ),
          Role: (member) => <Role {...member} isLeader={member.id === leader} />,
          Version: ({ version, conclaveVersion }) =>
            version &&
            (conclaveVersion ? (
              <>
                <Name text={`conclave ${conclaveVersion}`} />
                <div class="muted">
                  <Name text={`etcd API ${version}`} />
                </div>
              </>
            ) : (
              <Name text={version} />
            )),
          'Entries behind': ({ id, lag }) =>
            id !== leader && lag !== undefined && formatNumber(lag),
          Database: ({ database }) =>
            database && <Usage {...database} note={`file ${formatBytes(database.fileBytes)}`} />,
          Memory: (member) => <Memory {...member} />,
          _Actions: ({ id, name, state, isLearner }) =>
            canMove &&
            id !== leader &&
            !isLearner &&
            (state === 'up' || state === 'not asked') && (
              <Action
                label="Make leader"
                action="moveLeader"
                params={{ id }}
                question={`Move the leadership to '${name}'?`}
                command={{ words: ['move-leader', formatId(id)] }}
              >
                <p>Writes wait until the member has taken over.</p>
              </Action>
            ),
        }}
      />
      {notes.map((text) => (
        <p key={text} class="pager muted">
          <Name text={text} />
        </p>
      ))}
    </Card>
  )
}

function Role({ state, isLearner, isLeader }: Member & { isLeader: boolean }) {
  if (state !== 'up' && state !== 'not asked') return <Badge tone="bad">{state}</Badge>
  return (
    <>
      {isLeader ? (
        <Badge tone="good">leader</Badge>
      ) : (
        <Badge>{isLearner ? 'learner' : 'follower'}</Badge>
      )}{' '}
      {state === 'not asked' && <Badge tone="warn">no status</Badge>}
    </>
  )
}

function Memory({ state, metrics }: Member) {
  const { conclave_heap_quota_used_bytes: bytes, conclave_heap_quota_bytes: limit } = metrics
  const resident = metrics.process_resident_memory_bytes
  const note = resident === undefined ? '' : `process ${formatBytes(resident)}`
  if (bytes !== undefined) return <Usage bytes={bytes} limit={limit} note={note} />
  return <>{note || (state === 'up' && <Muted>unknown</Muted>)}</>
}

function Usage({ bytes, limit, note }: { bytes: number; limit: number | undefined; note: string }) {
  if (!limit || limit < 0) return <>{formatBytes(bytes)}</>
  const share = bytes / limit
  const tone = share < 0.8 ? 'info' : 'warn'
  return (
    <>
      <Meter share={share} tone={share < 0.95 ? tone : 'bad'}>
        {formatBytes(bytes)} <Muted>of {formatBytes(limit)}</Muted>
      </Meter>
      <small class="muted">{note}</small>
    </>
  )
}
