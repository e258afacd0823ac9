/** One service: its instances, and what each of them holds, leads, runs and consumes. */

import { Abridged, MoreLink } from '../../components/abridged.js'
import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Badge, Muted, Name, NameLink, When } from '../../components/inline.js'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { linkWith, route } from '../../state/route.js'
import { Forget } from './forget.js'

type Instance = Data<'instances'>['items'][number]

const TONES = { up: 'good', starting: 'info', draining: 'warn', down: 'bad' } as const
const KINDS = [
  { kind: 'leader', verb: 'leads', view: 'leaders' },
  { kind: 'lock', verb: 'holds', view: 'locks' },
  { kind: 'job', verb: 'runs', view: 'cron' },
  { kind: 'queue', verb: 'consumes', view: 'queues' },
  { kind: 'item', verb: 'handles', view: 'queues' },
]
const NAMES_MAX = 5
const ENDINGS = {
  closed: 'The service has no instances. The last one closed in order.',
  died: 'The service has no instances. The last one ended without closing, or lost its lease.',
}

/** The view. */
export function ServiceView({ name }: { name: string }) {
  const { allWorkers } = route.value.params
  const result = useQuery('instances', { name, allWorkers, ...getListParams() })
  const { data } = result
  const text = data?.ended
    ? ENDINGS[data.ended]
    : data
      ? 'No instance is registered, so discovery offers none.'
      : 'The service has no instances. The time slider shows earlier ones.'
  const empty = <Empty text={text} />
  return (
    <View
      title={name.replace(/^\.\//, '')}
      parent={{ view: 'services', title: 'Services' }}
      actions={data && !result.error && <Forget name={name} {...data} />}
      command={{ words: ['services'], names: [name] }}
    >
      <Card title="Instances" aside={<Filter by="id" />}>
        {result.error?.code === 'not-found' ? (
          empty
        ) : (
          <Loaded result={result}>
            {(page) => (
              <>
                <Table
                  rows={page.items}
                  toKey={({ id }) => id}
                  empty={
                    getListParams().filter && page.workers.length > 0 && !page.next ? (
                      <Empty text="Only workers match the filter." />
                    ) : (
                      (showNoMatch(page) ?? empty)
                    )
                  }
                  columns={{
                    Instance: (one) => <Identity {...one} />,
                    Health: ({ status }) => <Badge tone={TONES[status]}>{status}</Badge>,
                    Version: ({ version }) => version && <Name text={version} />,
                    Weight: ({ weight }) => weight,
                    Registered: ({ sinceMs }) => <When ms={sinceMs} />,
                    Work: ({ work }) => <Work work={work} />,
                  }}
                />
                <Pager page={page} />
              </>
            )}
          </Loaded>
        )}
      </Card>
      {data && !result.error && data.workers.length > 0 && <Workers {...data} />}
    </View>
  )
}

function Workers({ workers, moreWorkers }: Data<'instances'>) {
  const more = <MoreLink count={moreWorkers} href={linkWith({ allWorkers: true })} />
  return (
    <Card title="Workers" aside={more}>
      <Table
        rows={workers}
        toKey={({ id }) => id}
        columns={{
          Instance: ({ id }) => <Name text={id} />,
          Version: ({ version }) => version && <Name text={version} />,
          Work: ({ work }) => (work.length > 0 ? <Work work={work} /> : <Muted>idle</Muted>),
        }}
      />
    </Card>
  )
}

function Identity({ id, protocol, address, port, metadata }: Instance) {
  const host = address.includes(':') ? `[${address}]` : address
  const pairs = Object.entries(metadata).map(([name, value]) => ` · ${name}=${value}`)
  return (
    <>
      <strong>
        <Name text={id} />
      </strong>
      <div class="muted">
        <Name
          text={`${protocol && `${protocol}://`}${host}:${port}${pairs.join('')}`.slice(0, 300)}
        />
      </div>
    </>
  )
}

function Work({ work }: Pick<Instance, 'work'>) {
  return (
    <>
      {KINDS.map(({ kind, verb, view }) => {
        const own = work.filter((one) => one.kind === kind)
        const names = [...new Map(own.map((one) => [`${one.name}/${one.id}`, one]))]
        return (
          names.length > 0 && (
            <div key={kind} class="row">
              <Muted>{verb} </Muted>
              <Abridged
                shownMax={NAMES_MAX}
                items={names.map(([key, { name, id }]) => (
                  <NameLink key={key} text={id ?? name} view={view} params={{ name, id }} />
                ))}
              />
            </div>
          )
        )
      })}
    </>
  )
}
