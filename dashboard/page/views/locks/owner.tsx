/** Names a holder or waiter. */

import { Name } from '../../components/inline.js'
import { formatId } from '../../text/format.js'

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
