/** Formats the report of `conclave doctor` for a terminal. */

import { countOf, type Report } from '../../../recipes/internal.js'

/** For each check, so that many failing jobs do not hide another finding. */
const SHOWN_MAX = 20

/** Returns the lines. The caller escapes them. */
export function formatReport({ findings, notChecked, passed }: Report): string[] {
  const lines: string[] = []
  const counts = new Map<string, number>()
  for (const { check, severity, subject, problem, detail, remedy } of findings) {
    counts.set(check, (counts.get(check) ?? 0) + 1)
    if (counts.get(check)! > SHOWN_MAX) continue
    lines.push(
      `${severity} [${check}] ${subject}: ${problem}`,
      `  ${detail}`,
      `  Do: ${remedy}`,
      '',
    )
  }
  for (const [check, count] of counts)
    if (count > SHOWN_MAX) lines.push(`${count - SHOWN_MAX} more of [${check}] are in -w json.`, '')
  for (const reason of new Set(notChecked.map((one) => one.reason))) {
    const checks = notChecked.filter((one) => one.reason === reason).map(({ check }) => check)
    lines.push(`not checked [${checks.join(', ')}] ${reason}`)
  }
  if (passed.length > 0) lines.push(`passed [${passed.join(', ')}]`)
  const total = (level: string) =>
    countOf(findings.filter(({ severity }) => severity === level).length, level)
  return [...lines, `${total('error')}, ${total('warning')}`]
}
