/** Reads the problems that the instances of services report, and combines those of the same work. */

import { parseProblems, toProblemFolder } from '../coordinator/problem-record.js'
import type { Problem } from '../core/scope/problems.js'
import { take } from './catalog.js'
import type { Reader } from './reader.js'
import { searchServices } from './service-search.js'
import type { FailingWork } from './summaries.js'

/** Upper bound on the records of one service that one read returns. */
const PAGE_KEYS = 100

/** A problem of several instances. `service` is that of the last failure. */
export interface SharedProblem extends FailingWork, Pick<Problem, 'kind' | 'name'> {
  readonly service: string
}

/** Returns the current problems, the one with the latest failure first. */
export async function readProblems(reader: Reader): Promise<SharedProblem[]> {
  const root = `${reader.coordinatorKeys.once}/`
  const services = await take(searchServices(reader, toProblemFolder))
  const folders = services.map((service) => toProblemFolder(root + service))
  const reports = (await reader.readFolders(folders, PAGE_KEYS)).flatMap((kvs, i) =>
    kvs.flatMap((kv) => {
      const instance = kv.keyString.slice(folders[i]!.length)
      const service = services[i]!
      return parseProblems(kv.text()).map((one) => ({ ...one, service, instance, instances: 1 }))
    }),
  )
  const combined = new Map<string, SharedProblem>()
  for (const report of reports.sort((a, b) => b.atMs - a.atMs)) {
    const id = `${report.kind} ${report.name}`
    const later = combined.get(id) ?? { ...report, count: 0, instances: 0 }
    const [count, sinceMs] = [later.count + report.count, Math.min(later.sinceMs, report.sinceMs)]
    combined.set(id, { ...later, count, sinceMs, instances: later.instances + 1 })
  }
  return [...combined.values()]
}
