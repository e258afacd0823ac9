/** The id and the value of an item or a dead letter. */

import { Section } from '../../components/failure.js'
import { Badge, Muted, Name } from '../../components/inline.js'
import { linkWith } from '../../state/route.js'
import { abbreviate } from '../../text/format.js'

interface Valued {
  readonly value: string | undefined
  readonly valueHex?: string | undefined
}

/** The id as a link to the item, and its group. A generated id fits on two lines. */
export function IdCell({ id, group }: { id: string; group?: string | undefined }) {
  return (
    <div>
      <a href={linkWith({ id })}>
        <code style={{ display: 'block', minWidth: `${Math.min(id.length, 17)}ch` }}>
          <Name text={id} />
        </code>
      </a>
      {group !== undefined && (
        <Muted>
          group <Name text={abbreviate(group, 40)} />
        </Muted>
      )}
    </div>
  )
}

/** The start of the value, for a table. */
export function ValueCell({ value, valueHex }: Valued) {
  if (value === undefined) return <Muted>over 16 KiB, or not kept</Muted>
  return (
    <code>
      {valueHex && <Badge>hex</Badge>} <Name text={abbreviate(valueHex ?? value, 80)} />
    </code>
  )
}

/** The whole value, as it is stored. */
export function ValueSection({ value, valueHex }: Valued) {
  if (value === undefined) return <Muted>The value is over 16 KiB, or was not kept.</Muted>
  return <Section title={valueHex ? 'Value in hexadecimal' : 'Value'} text={valueHex ?? value} />
}
