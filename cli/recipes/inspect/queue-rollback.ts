/** `conclave queue rollback`: moves items to the keys of version 0.2. */

import {
  countOf,
  type Inspector,
  type ItemRecord,
  LegacyQueue,
  QueueKeys,
  type QueueSummary,
  type RollbackReport,
} from '../../../recipes/internal.js'
import { badArguments, CliError, ExitCode, toCliError } from '../../core/cli-error.js'
import type { Inspection } from './inspection.js'

type Outcome = { readonly name: string } & (RollbackReport | { readonly error: string })

/** Rolls back one queue, or all. One that fails does not stop the others. */
export async function rollback(inspection: Inspection): Promise<void> {
  const { inspector, flags } = inspection
  const given = inspection.findName()
  if ((given !== undefined) === !!flags.all) throw badArguments('give either a queue or --all')
  const isChosen = ({ group }: Pick<ItemRecord, 'group'>) =>
    !!flags.withGroups || group === undefined
  const move = async ({ name, path }: QueueSummary): Promise<Outcome> => ({
    name,
    ...(await new LegacyQueue(new QueueKeys(path)).rollBack(inspector.client, isChosen)),
  })
  const describe = (outcome: Outcome) => describeOutcome(outcome, !!flags.withGroups)
  if (given !== undefined) {
    const outcome = await move(await inspector.queue(given))
    return inspection.report(outcome, ...describe(outcome))
  }
  const { queues, isPartial } = await listAll(inspector)
  const items: Outcome[] = []
  for (const queue of queues)
    items.push(
      await move(queue).catch((error) => ({ name: queue.name, error: toCliError(error).message })),
    )
  inspection.report(
    { items, isPartial },
    ...(items.length > 0 ? items.flatMap(describe) : ['No queues.']),
  )
  const failed = items.filter((one) => 'error' in one).length
  if (failed > 0)
    throw new CliError(ExitCode.ERROR, `could not roll back ${countOf(failed, 'queue')}`)
  if (isPartial)
    throw new CliError(
      ExitCode.ERROR,
      'some keys were not searched: roll back any other queues by name',
    )
}

async function listAll(inspector: Inspector) {
  const queues: QueueSummary[] = []
  let isPartial = false
  let after: string | undefined
  do {
    const page = await inspector.queues({ after })
    queues.push(...page.items)
    isPartial ||= page.isPartial
    after = page.next
  } while (after !== undefined)
  return { queues, isPartial }
}

function describeOutcome(outcome: Outcome, withGroups: boolean): string[] {
  if ('error' in outcome) return [`Could not roll back '${outcome.name}': ${outcome.error}`]
  const { name, moved, left } = outcome
  const first = `Moved ${countOf(moved, 'item')} of '${name}' to the keys of version 0.2.`
  if (left === 0) return [first]
  const advice = withGroups
    ? 'that arrived or changed meanwhile. Stop the producers of this version, and repeat the command.'
    : 'with a group, or enqueued meanwhile, which version 0.2 does not see. Let a consumer of this version finish them, or add --with-groups to move them without their order per group.'
  return [first, `Left ${countOf(left, 'item')} ${advice}`]
}
