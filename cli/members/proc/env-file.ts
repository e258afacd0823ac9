/** Parses `.env` files. */

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r' }
/** Linux does not start a program with a longer variable. */
const VALUE_LENGTH_MAX = 128 * 1024

/**
 * Returns `env` with the variables of a file added. Variables in `env` keep their values.
 *
 * @param text has LF line endings.
 * @throws {Error} if a line is invalid. The message does not quote values, which may be secret.
 */
export function applyEnvFile(text: string, env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const result = { ...env }
  let rest = text
  const take = (pattern: RegExp) => {
    const match = pattern.exec(rest)
    rest = rest.slice(match?.[0].length ?? 0)
    return match?.[1]
  }
  const fail = (reason: string): never => {
    const line = text.slice(0, text.length - rest.length).split('\n').length
    throw new Error(`line ${line} ${reason}`)
  }
  const takeValue = (): string => {
    const quote = take(/^[^\S\n]*(['"‘“])/)
    if (quote === undefined)
      return expandVariables(
        take(/^([^\n]*)/)!
          .replace(/\s#.*/, '')
          .trim(),
        result,
      )
    if (quote === '‘' || quote === '“') fail(`has the typographic quote ${quote}: use ' or "`)
    const value =
      take(quote === "'" ? /^([^']*)'/ : /^((?:\\.|[^"\\])*)"/s) ?? fail(`lacks a closing ${quote}`)
    if (take(/^[^\S\n]*(#[^\n]*|\n|$)/) === undefined)
      fail('has text after the closing quote: quote the whole value')
    return quote === "'" ? value : expandVariables(value, result, true)
  }
  while (rest !== '') {
    if (take(/^(\s+|#[^\n]*)/) !== undefined) continue
    const name =
      take(/^(?:export[^\S\n]+)?([\w.]+)[^\S\n]*[=:]/) ??
      fail("must be 'NAME=value', or start with #")
    const value = takeValue()
    if (value.length > VALUE_LENGTH_MAX) fail('has a value of more than 128 KiB: shorten it')
    if (!Object.hasOwn(env, name)) result[name] = value
  }
  return result
}

/**
 * Replaces `$NAME` and `${NAME}`, for names in capitals. `\$` is a dollar sign.
 *
 * @param hasEscapes whether a backslash also escapes other characters, as in double quotes.
 */
export function expandVariables(text: string, env: NodeJS.ProcessEnv, hasEscapes = false): string {
  return text.replace(
    /\\(.)|\$\{([A-Z0-9_]+)\}|\$([A-Z0-9_]+)/g,
    (match, escaped?: string, braced?: string, bare?: string) => {
      if (escaped === undefined) return env[(braced ?? bare)!] ?? ''
      return hasEscapes || escaped === '$' ? (ESCAPES[escaped] ?? escaped) : match
    },
  )
}
