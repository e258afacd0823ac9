/** Formats the report of `conclave doctor` for a terminal. */

import type { Report } from '../../../doctor/internal.js'
import { countOf } from '../../../recipes/internal.js'

/** Further findings of a check get one line each. */
const EXPLAINED_MAX = 20

/** Returns the lines. The caller escapes them. */
export function formatReport({ findings, notChecked, passed }: Report): string[] {
  const lines: string[] = []
  const brief: string[] = []
  const counts = new Map<string, number>()
  for (const { check, severity, subject, problem, detail, remedy } of findings) {
    counts.set(check, (counts.get(check) ?? 0) + 1)
    const title = `${severity} [${check}] ${subject}: ${problem}`
    if (counts.get(check)! > EXPLAINED_MAX) brief.push(title)
    else lines.push(title, `  ${detail}`, `  Do: ${remedy}`, '')
  }
  if (brief.length > 0) brief.push('The details of these findings are in -w json.', '')
  const rest: string[] = []
  for (const reason of new Set(notChecked.map((one) => one.reason))) {
    const checks = notChecked.filter((one) => one.reason === reason).map(({ check }) => check)
    rest.push(`not checked [${checks.join(', ')}] ${reason}`)
  }
  if (passed.length > 0) rest.push(`passed [${passed.join(', ')}]`)
  const total = (level: string) =>
    countOf(findings.filter(({ severity }) => severity === level).length, level)
  return [...lines, ...brief, ...rest, `${total('error')}, ${total('warning')}`]
}
