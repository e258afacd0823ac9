/** Stands in for the shop's database: sales, an outbox of tickets, and a fencing token for each tenant. */

import type { Coordinator } from 'conclave/recipes'
import { serve } from './services.js'

/** Refuses the writes of a tenant's former owner. */
export class Database {
  /** Each sold seat, as `<tenant>/<seat>`. */
  readonly sales: string[] = []
  /** The same for the tickets that have not been sent. */
  outbox: string[] = []
  /** Number of times that a former owner has polled an outbox after its successor had written. */
  overlaps = 0
  readonly #tokens = new Map<string, number>()

  /** Registers the database as the service of `app`. */
  start(app: Coordinator): Promise<unknown> {
    return serve(app, ([action, tenant = '', token, seat]) => {
      if (Number(token) < (this.#tokens.get(tenant) ?? 0)) {
        if (action === 'send') this.overlaps++
        return [409]
      }
      this.#tokens.set(tenant, Number(token))
      if (action === 'send')
        this.outbox = this.outbox.filter((one) => !one.startsWith(`${tenant}/`))
      else for (const rows of [this.sales, this.outbox]) rows.push(`${tenant}/${seat}`)
      return [204]
    })
  }
}
