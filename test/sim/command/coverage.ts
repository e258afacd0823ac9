/**
 * Computes which branches of the server were taken, from the execution counts of all processes.
 *
 * If no process has loaded a script, all of its branches count as not taken.
 */

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { type Branch, findBranches } from './branches.js'
import { DIST_URL, findFolder, MEASURED_FOLDERS, measuredScripts } from './measured-folders.js'
import type { CoverageRange, ScriptCoverage } from './precise-coverage.js'

/** Coverage of one folder. `branches` does not include assertions. */
export interface FolderCoverage {
  readonly folder: string
  readonly branches: number
  readonly taken: number
  /** Number of `if` arms that only throw a plain `Error`. */
  readonly assertions: number
  /** `path:line kind` of every branch that was not taken. */
  readonly misses: readonly string[]
}

/** Definition of a branch, for reports. */
export const BRANCH_DEFINITION =
  'A branch is an arm of an if (including a missing else) or of ?:, the right side of &&, || or ??, a case, or a\n' +
  'catch. An if arm that only throws a plain Error is an assertion and is not counted.'

/** Computes the coverage of each folder from the counts of all processes. */
export function computeCoverage(processes: readonly ScriptCoverage[]): FolderCoverage[] {
  const scripts = measuredScripts().map((url) => ({ url, folder: findFolder(url)!, ...read(url) }))
  return MEASURED_FOLDERS.map((folder) => {
    const counted = scripts
      .filter((script) => script.folder === folder)
      .flatMap(({ url, path, branches }) => {
        const runs = processes.filter((ran) => ran.url === url).map(({ stretches }) => stretches)
        return branches.map((branch) => ({ branch, path, isTaken: isTaken(branch, runs) }))
      })
    const counting = counted.filter(({ branch }) => !branch.isAssertion)
    const missed = counting.filter(({ isTaken }) => !isTaken)
    return {
      folder,
      branches: counting.length,
      taken: counting.length - missed.length,
      assertions: counted.length - counting.length,
      misses: missed.map(({ branch, path }) => `${path}:${branch.line} ${branch.kind}`),
    }
  })
}

/** Whether any of the processes took this branch. */
export function isTaken(branch: Branch, processes: readonly (readonly CoverageRange[])[]): boolean {
  return processes.some((stretches) => {
    const count = countAt(stretches, branch.offset)
    if (branch.insteadOf === undefined) return count > 0
    return countAt(stretches, branch.insteadOf) > count
  })
}

/** Returns the execution count at an offset, which is that of the innermost range around it. */
function countAt(stretches: readonly CoverageRange[], offset: number): number {
  let innermost: CoverageRange | undefined
  for (const stretch of stretches) {
    if (offset < stretch.startOffset || offset >= stretch.endOffset) continue
    if (innermost === undefined || length(stretch) <= length(innermost)) innermost = stretch
  }
  return innermost?.count ?? 0
}

function length({ startOffset, endOffset }: CoverageRange): number {
  return endOffset - startOffset
}

function read(url: string): { path: string; branches: Branch[] } {
  const script = readFileSync(fileURLToPath(url), 'utf8')
  const map = readFileSync(fileURLToPath(`${url}.map`), 'utf8')
  const path = url.slice(DIST_URL.href.length).replace(/\.js$/, '.ts')
  return { path, branches: findBranches(script, map) }
}
