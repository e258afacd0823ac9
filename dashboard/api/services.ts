/** Queries and actions for services and their instances. */

import { hasCode } from '../../recipes/core/errors.js'
import { passesFilter } from '../../recipes/inspect/catalog.js'
import { listWork } from '../../recipes/inspect/instance-work.js'
import { readKnownServices } from '../../recipes/inspect/known-services.js'
import { Reader } from '../../recipes/inspect/reader.js'
import { type Context, toPage } from './context.js'
import type { Params } from './params.js'

const PAGE_SERVICES = 100
const WORKERS_MAX = 100

export const queries = {
  services: (context: Context, params: Params) =>
    context.inspector.services({ ...toPage(context, params), limit: PAGE_SERVICES }),

  /** A page of registered instances and the first workers, or with `allWorkers` all, each with what it does. */
  async instances(context: Context, params: Params) {
    const { client, inspector, prefix, read } = context
    const [name, slice] = [params.text('name'), toPage(context, params)]
    const reader = new Reader(client, prefix, read)
    const [known] = await readKnownServices(reader, [name])
    const page = await inspector.instances(name, slice).catch((error: unknown) => {
      if (known === undefined || !hasCode(error, 'not-found')) throw error
      return {
        items: [],
        next: undefined,
        revision: reader.revision,
        isPartial: false,
      }
    })
    // Only a Coordinator uses one identity for all of its recipes.
    const work = known || page.items[0]?.name === name ? await listWork(reader, name) : []
    const byInstance = Map.groupBy(work, ({ instance }) => instance)
    const addWork = <T extends { id: string }>(one: T) => ({
      ...one,
      work: byInstance.get(one.id) ?? [],
    })
    const workers = known?.workers.filter(({ id }) => passesFilter(slice, id)) ?? []
    const shown = params.flag('allWorkers') ? workers : workers.slice(0, WORKERS_MAX)
    return {
      ...page,
      items: page.items.map((one) => addWork(one)),
      isPartial: page.isPartial || reader.isPartial,
      workers: shown.map(addWork),
      moreWorkers: workers.length - shown.length,
      unserved: known?.unserved ?? [],
      ended: known?.ended,
    }
  },
}

export const actions = {
  async forgetService({ inspector, request }: Context, params: Params) {
    const name = params.text('name')
    await inspector.forgetService(name, request)
    return `Forgot the missing instances of '${name}'.`
  },
}
