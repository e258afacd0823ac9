/** `conclave services forget`. */

import { escapeText } from '../../../client/host/text/escape-text.js'
import { hasCode, toBatches } from '../../../recipes/internal.js'
import { badArguments, toCliError } from '../../core/cli-error.js'
import { type ExportFlags, hasExportTarget } from '../registry/commands.js'
import { type InspectFlags, type Inspection, PARTIAL_NOTE } from './inspection.js'

const PAGE_SERVICES = 1_000
const FORGOTTEN_AT_ONCE = 100

/** Forgets the named services, or with `--ended` all without instances. A refusal stops no other. */
export async function forgetServices(
  inspection: Inspection,
  names: readonly string[],
): Promise<void> {
  const flags = inspection.flags as InspectFlags & ExportFlags
  if (flags.at !== undefined || flags.rev || flags.watch || hasExportTarget(flags))
    throw badArguments(
      "'services forget' takes none of --at, --rev, --watch and the flags of export",
    )
  if (flags.ended && names.length > 0)
    throw badArguments("'services forget' takes either names or --ended")
  const all = flags.ended ? await listEnded(inspection) : [...new Set(names)]
  const refusals: unknown[] = []
  for (const batch of toBatches(all, FORGOTTEN_AT_ONCE)) {
    const results = await Promise.allSettled(
      batch.map((name) => inspection.inspector.forgetService(name)),
    )
    for (const [i, name] of batch.entries())
      if (results[i]!.status === 'fulfilled')
        inspection.report({ name }, `Forgot the missing instances of '${name}'.`)
    const errors = results.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
    const failure = errors.find((error) => !isRefusal(error))
    if (failure !== undefined) throw failure
    refusals.push(...errors)
  }
  const last = refusals.pop()
  inspection.context.printError(refusals.map((one) => escapeText(toCliError(one).message)))
  if (last !== undefined) throw last
}

/** Whether an error is about one service, and not about the cluster. */
function isRefusal(error: unknown): boolean {
  return (['not-found', 'failed-precondition', 'permission-denied'] as const).some((code) =>
    hasCode(error, code),
  )
}

async function listEnded({ inspector, context, flags: { filter } }: Inspection): Promise<string[]> {
  const names: string[] = []
  let [after, isPartial] = [undefined as string | undefined, false]
  do {
    const page = await inspector.services({ limit: PAGE_SERVICES, after, filter })
    names.push(...page.items.filter(({ ended }) => ended).map(({ name }) => name))
    isPartial ||= page.isPartial
    after = page.next
  } while (after !== undefined)
  if (isPartial) context.printError([PARTIAL_NOTE])
  return names
}
