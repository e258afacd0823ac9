/** The dialogs that create and edit a key. */

import type { Encoded } from '../../../api/keys/bytes.js'
import { Action } from '../../components/action.js'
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
      <label>
        Key
        <input name="name" required autocomplete="off" defaultValue={name.text} />
      </label>
      <HexSwitch name="hex" label="The key is hexadecimal" isOn={name.isHex} />
      <ValueField draft={EMPTY} />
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
      <ValueField draft={draft} />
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

function ValueField({ draft }: { draft: Draft }) {
  return (
    <>
      <label>
        Value
        <textarea
          class="key-editor"
          name="value"
          rows={12}
          spellcheck={false}
          defaultValue={draft.text}
        />
      </label>
      <HexSwitch name="isValueHex" label="The value is hexadecimal" isOn={draft.isHex} />
    </>
  )
}

function HexSwitch({ name, label, isOn }: { name: string; label: string; isOn: boolean }) {
  return (
    <label class="key-check">
      <input type="checkbox" name={name} defaultChecked={isOn} />
      {label}
    </label>
  )
}
