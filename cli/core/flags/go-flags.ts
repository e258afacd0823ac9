/**
 * Splits a command line the way Go's flag package does: `-name value`, `-name=value` or a switch,
 * with one or two dashes. A switch takes a value only after an equals sign. `--` ends the flags.
 */

/** One part of a command line. `value` is undefined if it is missing at the end of the line. */
export type GoArgument =
  | { readonly type: 'flag'; readonly name: string; readonly value: string | undefined }
  | { readonly type: 'switch'; readonly name: string; readonly value: 'true' }
  | { readonly type: 'word' | 'malformed' | 'help'; readonly word: string }

/** Returns the flags and other words in order. Unlike Go, continues after a word. */
export function* readGoFlags(
  args: readonly string[],
  isSwitch: (name: string) => boolean,
): Iterable<GoArgument> {
  let areFlagsOver = false
  for (let index = 0; index < args.length; index++) {
    const word = args[index]!
    const [, name, value] = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? []
    if (areFlagsOver || word === '-' || !word.startsWith('-')) yield { type: 'word', word }
    else if (word === '--') areFlagsOver = true
    else if (name === undefined) yield { type: 'malformed', word }
    else if (name === 'h' || name === 'help') yield { type: 'help', word }
    else if (value === undefined && isSwitch(name)) yield { type: 'switch', name, value: 'true' }
    else yield { type: 'flag', name, value: value ?? args[++index] }
  }
}
