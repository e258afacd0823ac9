/**
 * The stored problems of an instance: `<prefix>/once/<service>/@problems/<instance>`.
 *
 * The role of a service covers that folder in every version, and no name of `once` contains `@`.
 */

import { PROBLEM_KINDS, type Problem } from '../core/scope/problems.js'
import { hideOldSecrets, markHidden } from '../core/stored-secrets.js'

/** Upper bound on the problems of one instance. */
const PROBLEMS_MAX = 20

/** Returns the prefix of a service's records. @param scope `<prefix>/once/<service>`. */
export function toProblemFolder(scope: string): string {
  return `${scope}/@problems/`
}

/** Returns the value to store; empty without problems. Many of one kind do not push out other kinds. */
export function encodeProblems(problems: readonly Problem[]): string {
  const kinds = Map.groupBy(
    problems.toSorted((a, b) => b.count - a.count),
    ({ kind }) => kind,
  )
  const ranked = [...kinds.values()]
    .flatMap((same) => [...same.entries()])
    .sort(([a], [b]) => a - b)
  const kept = new Set(ranked.slice(0, PROBLEMS_MAX).map(([, problem]) => problem))
  return kept.size === 0
    ? ''
    : JSON.stringify(problems.filter((one) => kept.has(one)).map(markHidden))
}

/** Leaves out what this version does not understand. */
export function parseProblems(text: string): Problem[] {
  try {
    return JSON.parse(text).filter(isProblem).slice(0, PROBLEMS_MAX).map(hideOldSecrets)
  } catch {
    return []
  }
}

function isProblem({ kind, name, failure, count, sinceMs, atMs }: Problem): boolean {
  const { message, stack = '', causes = [] } = failure
  const texts = [name, message, stack, ...causes.map((cause) => cause.message)]
  const hasTexts = texts.every((one) => typeof one === 'string')
  return hasTexts && PROBLEM_KINDS.includes(kind) && [count, sinceMs, atMs].every(Number.isFinite)
}
