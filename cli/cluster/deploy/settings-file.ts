/** Parses a member's `conclave.env`, and refuses the lines that systemd and Compose read differently. */

import type { Variables } from '../setup/variables.js'

/** Returns the variables. @throws {Error} with the line, but not its value, which may be secret. */
export function parseSettings(text: string, platform: string): Variables {
  const isCompose = platform === 'compose'
  const variables: Record<string, string> = {}
  for (const [i, line] of text.replaceAll('\r', '').split('\n').entries()) {
    const fail = (problem: string): never => {
      throw new Error(`line ${i + 1} ${problem}`)
    }
    if (/[\0\ufffd]/.test(line)) fail('is not in UTF-8: save the file as UTF-8')
    // Older versions of systemd continue even a comment on the next line.
    if (line.endsWith('\\')) fail('ends with a backslash: join it with the next line')
    if (/^\s*(#|$)/.test(line) || (!isCompose && /^\s*;/.test(line))) continue
    const [, name = '', rest = ''] =
      /^[ \t]*([A-Za-z_]\w*)[ \t]*=(.*)$/.exec(line) ??
      fail('must be NAME=value, without "export", or start with #')
    const [, single, double, bare, comment] =
      /^[ \t]*(?:'([^']*)'|"([^"]*)"|([^\s'"#].*?|))([ \t]+#.*)?[ \t]*$/.exec(rest) ??
      fail(`must have the whole value of ${name} in quotes`)
    if (comment !== undefined && !(isCompose && bare !== '' && comment.startsWith(' ')))
      fail(`has a comment that would become a part of ${name}: put it on a line of its own`)
    const [special] = (isCompose ? /[\\$]/ : /\\/).exec(double ?? bare ?? '') ?? []
    if (special !== undefined) fail(`has ${special} in ${name}: put the value in single quotes`)
    variables[name] = single ?? double ?? bare!
  }
  return variables
}
