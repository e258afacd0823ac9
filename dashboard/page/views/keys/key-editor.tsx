/** The dialogs that create and edit a key. */

import type { Encoded } from '../../../api/keys/bytes.js'
import { Action } from '../../components/action.js'
import { BytesField } from './bytes-field.js'
import { type Draft, toDraft, toHex } from './draft.js'
import { formatKey } from './key-links.js'

const EMPTY = toDraft({ text: '', isHex: false, isCut: false })

/** Creates a key. @param start the initial name. */
export function CreateKey({ start }: { start: Encoded }) {
  // An input drops line breaks.
  const hasBreak = /[\r\n]/.test(start.text)
  const name = hasBreak ? { text: toHex(start.text), isHex: true } : start
  return (
    <Action
      label="Create key"
      action="createKey"
      params={{}}
      question="Create a key"
      toParams={(inputs) => ({
        name: inputs['name'],
        hex: 'hex' in inputs,
        ...readValue(inputs, EMPTY),
      })}
    >
      <BytesField noun="key" draft={{ ...EMPTY, text: name.text, isHex: name.isHex }} />
      <BytesField noun="value" draft={EMPTY} />
    </Action>
  )
}

interface EditKeyProps {
  name: Encoded
  /** Must not be cut. */
  value: Encoded
  modRevision: number
}

/** Edits a value. It is saved only if the key is still at `modRevision`. */
export function EditKey({ name, value, modRevision }: EditKeyProps) {
  const draft = toDraft(value)
  return (
    <Action
      label="Edit"
      submitLabel="Save"
      action="editKey"
      params={{ name: name.text, hex: name.isHex, modRevision }}
      question={`Edit '${formatKey(name)}'`}
      toParams={(inputs) => readValue(inputs, draft)}
      findDoubt={({ value = '', isValueHex }) => {
        if (draft.isHex || isValueHex || findJsonError(draft.text)) return undefined
        const error = findJsonError(value)
        return error && `The value was JSON, and no longer is: ${error}. Save it anyway?`
      }}
    >
      <BytesField noun="value" draft={draft} />
      <p class="muted">
        It is saved only if the key is still at revision {modRevision}. The key keeps its lease.{' '}
        {draft.note}
      </p>
    </Action>
  )
}

function readValue({ value = '', isValueHex }: Readonly<Record<string, string>>, draft: Draft) {
  return isValueHex ? { value, isValueHex: true } : { value: draft.restore(value) }
}

function findJsonError(text: string): string | undefined {
  try {
    JSON.parse(text)
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
