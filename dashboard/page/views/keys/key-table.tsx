/** The table of a folder or a search. */

import type { ComponentChildren } from 'preact'
import { Muted, When } from '../../components/inline.js'
import { Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { formatNumber } from '../../text/format.js'
import { FolderLink, formatKey, KeyLink, LeaseLink } from './key-links.js'

type Page = Data<'keyFolder'>

interface KeyTableProps {
  folders?: Page['folders']
  keys: Page['keys']
  empty: ComponentChildren
}

/** Folders first, then keys. Columns that would be empty are left out. */
export function KeyTable({ folders = [], keys, empty }: KeyTableProps) {
  type Row = Page['folders'][number] | Page['keys'][number]
  const ofKey = (cell: (key: Page['keys'][number]) => ComponentChildren) => (row: Row) =>
    'version' in row && cell(row)
  const showCount = (row: Row) =>
    !('version' in row) && (row.count ? formatNumber(row.count) : <Muted>partly readable</Muted>)
  return (
    <Table<Row>
      rows={[...folders, ...keys]}
      toKey={({ key }) => formatKey(key)}
      empty={empty}
      columns={{
        Name: (row) =>
          'version' in row ? (
            <KeyLink to={row.key} label={row.label} />
          ) : (
            <FolderLink to={row.key} label={row.label} hasIcon />
          ),
        ...(keys.length > 0 && {
          Changed: ofKey(({ modifiedMs }) => <When ms={modifiedMs} />),
          Lease: ofKey(({ lease }) => <LeaseLink id={lease} />),
          '#Version': ofKey(({ version }) => formatNumber(version)),
        }),
        ...(folders.length > 0 && { '#Keys': showCount }),
      }}
    />
  )
}
