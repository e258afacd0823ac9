/** Links to keys, folders and leases. The flag `hex` in an address marks a binary key. */

import type { Encoded } from '../../../api/keys/bytes.js'
import { Icon } from '../../components/icon.js'
import { Muted, Name, NameLink } from '../../components/inline.js'
import type { Data } from '../../state/api.js'
import { linkTo, route } from '../../state/route.js'
import { formatId } from '../../text/format.js'

/** Returns the key, folder or search text in a parameter of the address. */
export function readRouteKey(param: string): Encoded {
  const { params } = route.value
  return { text: params[param] ?? '', isHex: params['hex'] === 'true', isCut: false }
}

/** Formats a key, a binary one as `0x00ff`. */
export function formatKey({ text, isHex, isCut }: Encoded): string {
  return `${isHex ? '0x' : ''}${isCut ? `${text.slice(0, 100)}… (too long to open)` : text}`
}

/** A link to a key. */
export function KeyLink({ to, label = to }: { to: Encoded; label?: Encoded }) {
  if (to.isCut) return <Name text={formatKey({ ...label, isCut: true })} />
  return <NameLink text={formatKey(label)} view="keys" params={{ name: to.text, hex: to.isHex }} />
}

/** A link to a folder. */
export function FolderLink({
  to,
  label,
  hasIcon,
}: {
  to: Encoded
  label: Encoded
  hasIcon?: true
}) {
  return (
    <a class="key-folder" href={linkTo('keys', { folder: to.text, hex: to.isHex })}>
      {hasIcon && <Icon name="folder" />}
      <Name text={formatKey(label)} />
    </a>
  )
}

/** The breadcrumb. */
export function Trail({ trail = [] }: { trail: Data<'key'>['trail'] | undefined }) {
  return (
    <div class="row key-trail">
      <a href={linkTo('keys')}>All keys</a>
      {trail.flatMap(({ key, label }) => [
        <Muted key={`${key.text}›`}>›</Muted>,
        <FolderLink key={key.text} to={key} label={label} />,
      ])}
    </div>
  )
}

/** A link to the lease with a decimal id. */
export function LeaseLink({ id }: { id: string }) {
  if (id === '0') return <Muted>none</Muted>
  return <NameLink text={formatId(id)} view="leases" params={{ name: formatId(id) }} />
}
