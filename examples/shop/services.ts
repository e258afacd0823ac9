/** The three services of a ticket shop. Each tenant is a venue that sells seats. */

import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { ConclaveError } from 'conclave'
import type { Coordinator } from 'conclave/recipes'

type Reply = readonly [status: number, body?: string]

/** Holds a seat for a buyer, and sells it to whoever has the hold's id, on any instance. */
export function startShop(app: Coordinator): Promise<unknown> {
  return serve(app, async ([action, tenant = '', seat = '', id = '']) => {
    const name = ['seat', tenant, seat]
    if (action === 'hold') return [200, (await app.hold(name, { ttlSeconds: 120, waitMs: 0 })).id]
    const hold = await app.findHold(name, id)
    if (hold === undefined) return [410]
    const prefer = [{ version: Math.random() < 0.1 ? 'canary' : 'stable' }]
    const price = await (await app.fetch('http://pricing/', { prefer })).text()
    const shard = { of: 'tenants', name: tenant }
    const sale = await app.fetch(`http://worker/${tenant}/${seat}`, { method: 'POST', shard })
    await hold.release()
    return [sale.status, price]
  })
}

/** The canary has a new price. */
export function startPricing(app: Coordinator): Promise<unknown> {
  return serve(app, () => [200, app.version === 'canary' ? '55' : '50'])
}

/** Records the sales of the tenants that it owns, and sends their tickets. */
export async function startWorker(app: Coordinator): Promise<void> {
  const tenants = app.shards('tenants')
  const write = (path: string) => app.fetch(`http://database/${path}`, { method: 'POST' })
  await serve(app, async ([tenant = '', seat]) => {
    const term = tenants.owned(tenant)
    if (term === undefined) return [421]
    // If the shard moves meanwhile, the database refuses the token, and the caller tries the new owner.
    const { ok } = await write(`sell/${tenant}/${term.fencingToken}/${seat}`)
    return [ok ? 200 : 421]
  })
  tenants.run(async ({ shard, signal, fencingToken }) => {
    while (!signal.aborted) {
      await write(`send/${shard}/${fencingToken}`)
      await sleep(100)
    }
  })
}

/** Registers an HTTP server, which calls `handle` with the segments of each request's path. */
export function serve(
  app: Coordinator,
  handle: (path: string[]) => Reply | Promise<Reply>,
): Promise<unknown> {
  const server = createServer(async (request, response) => {
    try {
      const [status, body] = await handle(request.url!.split('/').slice(1))
      response.writeHead(status).end(body)
    } catch (error) {
      const isTaken = error instanceof ConclaveError && error.code === 'busy'
      response.writeHead(isTaken ? 409 : 503).end(String(error))
    }
  })
  return app.register({ server: server.listen(0, '127.0.0.1') })
}
