/** Code, commands and logs. */

import { notify } from '../state/notices.js'
import { past } from '../state/route.js'
import { useStatus } from '../state/status.js'
import { escapeText } from '../text/format.js'
import { formatCommand } from '../text/shell-words.js'
import { Icon } from './icon.js'

/** Commands that have the flag `--prefix` for the Coordinators' keys. */
const RECIPE_COMMANDS = ['locks', 'leaders', 'shards', 'services', 'cron', 'queue']
const COMMANDS_WITH_PAST = [...RECIPE_COMMANDS, 'get']

/** Several lines of text, such as a value, a stack trace or an example. */
export function Code({ text }: { text: string }) {
  return <pre class="code">{text.replace(/[^\r\n\t]+/g, escapeText)}</pre>
}

/** The words of a `conclave` command. Names from the store come last, so they never pass for flags. */
export interface CommandWords {
  readonly words: readonly string[]
  readonly names?: readonly string[]
}

/** The command that does the same as a view or an action, for this cluster and, unless `isPresent`, this moment. */
export function Command({ words, names = [], isPresent }: CommandWords & { isPresent?: true }) {
  const { prefix, endpoints } = useStatus()
  const { at, rev } = (!isPresent && COMMANDS_WITH_PAST.includes(words[0]!) && past.value) || {}
  const flags = [
    ...(RECIPE_COMMANDS.includes(words[0]!) && prefix !== 'conclave' ? [`--prefix=${prefix}`] : []),
    ...(at === undefined ? [] : [`--at=${new Date(at).toJSON()}`]),
    ...(rev === undefined ? [] : [`--rev=${rev}`]),
  ]
  const hasDash = names.some((name) => name.startsWith('-'))
  const rest = formatCommand([
    ...words,
    ...(hasDash ? [...flags, '--', ...names] : [...names, ...flags]),
  ])
  const whole = `conclave ${formatCommand([`--endpoints=${endpoints}`])} ${rest}`
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(whole)
      notify('Copied the command, with the endpoints of this cluster.')
    } catch {
      notify(`The browser does not allow copying. The command is: ${whole}`, true)
    }
  }
  return (
    <button type="button" class="command" title={`Copy: ${whole}`} onClick={copy}>
      <code>conclave {rest}</code>
      <Icon name="copy" />
    </button>
  )
}
