/** Names a holder or waiter, and says since when it is one, and when a hold ends. */

import { useContext } from 'preact/hooks'
import { Name, NowContext, When } from '../../components/inline.js'
import { formatId, formatSince } from '../../text/format.js'

interface Contender {
  readonly owner: string
  readonly leaseId: string
}

/** etcd's own clients leave the owner empty. */
export function nameOwner({ owner, leaseId }: Contender): string {
  return owner.slice(0, 200) || `lease ${formatId(leaseId)}`
}

/** The owner in a table. */
export function Owner(contender: Contender) {
  return <Name text={nameOwner(contender)} />
}

/** When a hold ends. Other holders have no end. */
export function Ends({ endsMs }: { endsMs?: number | undefined }) {
  return endsMs === undefined ? null : <When ms={endsMs} />
}

/** Since when it has held the lock, or waited for it. */
export function Since(times: Parameters<typeof formatSince>[0]) {
  const text = formatSince(times, useContext(NowContext))
  if (!times.isGrantUnknown) return <When ms={times.sinceMs} />
  return <span title="It asked for the lock then, and may have got it later.">{text}</span>
}
