/** A field for a key or a value, which shows its bytes as text or as hexadecimal digits. */

import { useSignal } from '@preact/signals'
import { Callout } from '../../components/layout.js'
import { convertToDigits, convertToText, type Draft } from './draft.js'

const FIELDS = {
  key: { name: 'name', switchName: 'hex' },
  value: { name: 'value', switchName: 'isValueHex' },
}

/** The field and its switch. The switch never changes the bytes, and refuses if it would have to. */
export function BytesField({ noun, draft }: { noun: keyof typeof FIELDS; draft: Draft }) {
  const { name, switchName } = FIELDS[noun]
  const isRefused = useSignal(false)
  const convert = ({ currentTarget: box }: { currentTarget: HTMLInputElement }) => {
    const field = box.form!.elements.namedItem(name) as HTMLInputElement
    const converted = box.checked
      ? convertToDigits(field.value, draft)
      : convertToText(field.value, draft, noun === 'key')
    isRefused.value = converted === undefined
    if (converted === undefined) box.checked = true
    else field.value = converted
  }
  const onInput = () => {
    isRefused.value = false
  }
  const common = { name, onInput, spellcheck: false, defaultValue: draft.text }
  return (
    <>
      {noun === 'key' ? (
        <label>
          Key <input {...common} required autocomplete="off" />
        </label>
      ) : (
        <label>
          Value <textarea {...common} class="key-editor" rows={12} />
        </label>
      )}
      <label class="key-check">
        <input type="checkbox" name={switchName} defaultChecked={draft.isHex} onInput={convert} />
        Edit the {noun} as hexadecimal
      </label>
      {isRefused.value && (
        <Callout tone="warn">
          The {noun} stays hexadecimal, because these digits are not text that the field can hold.
          To enter text, empty the field first.
        </Callout>
      )}
    </>
  )
}
