/** The id and the value of an item or a dead letter. */

import { Section } from '../../components/failure.js'
import { Badge, Muted, Name } from '../../components/inline.js'
import { abbreviate } from '../../text/format.js'

interface Valued {
  readonly value: string | undefined
  readonly valueHex?: string | undefined
}

/** The id, for a table. A generated one fits on a line. */
export function IdCell({ id }: { id: string }) {
  return (
    <code style={{ display: 'block', minWidth: `${Math.min(id.length, 32)}ch` }}>
      <Name text={id} />
    </code>
  )
}

/** The start of the value, for a table. */
export function ValueCell({ value, valueHex }: Valued) {
  if (value === undefined) return <Muted>over 16 KiB, or deleted</Muted>
  return (
    <code>
      {valueHex && <Badge>hex</Badge>} <Name text={abbreviate(valueHex ?? value, 80)} />
    </code>
  )
}

/** The whole value, as it is stored. */
export function ValueSection({ value, valueHex }: Valued) {
  if (value === undefined) return <Muted>The value is over 16 KiB, or was deleted.</Muted>
  return <Section title={valueHex ? 'Value in hexadecimal' : 'Value'} text={valueHex ?? value} />
}
