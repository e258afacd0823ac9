/** The list of services. */

import { Abridged } from '../../components/abridged.js'
import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Badge, Muted, Name, NameLink } from '../../components/inline.js'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { type Result, useQuery } from '../../state/live-query.js'
import { linkTo, route } from '../../state/route.js'
import { countOf, toExactName, toShownName } from '../../text/format.js'
import { Forget } from './forget.js'
import { ServiceView } from './service-view.js'

const VERSIONS_MAX = 4

/** The list, or the service that the address names. */
export function ServicesView() {
  const { name } = route.value.params
  return name ? <ServiceView name={name} /> : <AllServices />
}

function AllServices() {
  const { after, filter } = getListParams()
  return (
    <View title="Services" command={{ words: ['services'] }}>
      <ServiceList result={useQuery('services', { after, filter })} />
    </View>
  )
}

function Health({ up, instances, workers, unserved, ended }: Data<'services'>['items'][number]) {
  const isMissed = ended === 'died' || unserved.length > 0
  if (ended) return <Badge tone={isMissed ? 'bad' : 'plain'}>no instances</Badge>
  return (
    <div class="row">
      {isMissed && <Badge tone="bad">not registered</Badge>}
      {instances > 0 && (
        <Badge tone={up === 0 ? 'bad' : up < instances ? 'warn' : 'good'}>
          {`${up} of ${instances} up`}
        </Badge>
      )}
      {workers > 0 && <Badge tone="good">{countOf(workers, 'worker')}</Badge>}
    </div>
  )
}

interface ServiceListProps {
  result: Result<Data<'services'>>
  /** Shows only so many, and a link to all. */
  rowsMax?: number
}

/** The card with the services. */
export function ServiceList({ result, rowsMax }: ServiceListProps) {
  const rows = result.data?.items ?? []
  return (
    <Card
      title="Services"
      aside={
        rowsMax === undefined ? (
          <Filter />
        ) : (
          rows.length > rowsMax && <a href={linkTo('services')}>Show all</a>
        )
      }
    >
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={rows.slice(0, rowsMax)}
              toKey={toExactName}
              empty={
                showNoMatch(page) ?? (
                  <Empty
                    text="No service is registered."
                    code="await app.register({ port: 8080 })"
                  />
                )
              }
              columns={{
                Name: (one) => (
                  <NameLink
                    text={toShownName(one, rows)}
                    view="services"
                    params={{ name: toExactName(one, rows) }}
                  />
                ),
                Health: (one) => <Health {...one} />,
                Versions: ({ versions }) => (
                  <div class="row">
                    <Abridged
                      shownMax={VERSIONS_MAX}
                      items={versions.map(({ version, instances }) => (
                        <span key={version}>
                          <Name text={version || 'none'} /> <Muted>×{instances}</Muted>
                        </span>
                      ))}
                    />
                  </div>
                ),
                _Actions: (one) => <Forget {...one} />,
              }}
            />
            {rowsMax === undefined && <Pager page={page} />}
          </>
        )}
      </Loaded>
    </Card>
  )
}
