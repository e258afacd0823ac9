/** The id and the value of an item or a dead letter. */

import { Section } from '../../components/failure.js'
import { Badge, Muted, Name } from '../../components/inline.js'
import { abbreviate } from '../../text/format.js'

interface Valued {
  readonly value: string | undefined
  readonly isHex: boolean
}

/** The id, for a table. A generated one fits on a line. */
export function IdCell({ id }: { id: string }) {
  return (
    <code style={{ display: 'block', minWidth: `${Math.min(id.length, 24)}ch` }}>
      <Name text={id} />
    </code>
  )
}

/** The start of the value, for a table. */
export function ValueCell({ value, isHex }: Valued) {
  if (value === undefined) return <Muted>over 16 KiB, or deleted</Muted>
  return (
    <code>
      {isHex && <Badge>hex</Badge>} <Name text={abbreviate(value, 80)} />
    </code>
  )
}

/** The whole value, as it is stored. */
export function ValueSection({ value, isHex }: Valued) {
  if (value === undefined) return <Muted>The value is over 16 KiB, or was deleted.</Muted>
  return <Section title={isHex ? 'Value in hexadecimal' : 'Value'} text={value} />
}
