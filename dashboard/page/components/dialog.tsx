/** A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */

import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

interface DialogProps {
  label: string
  class?: string
  onClose: () => void
  children: ComponentChildren
}

/** Is open while it is rendered. */
export function Dialog({ label, onClose, children, ...rest }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = element.current!
    dialog.showModal()
    // Closing returns the focus to where it was.
    return () => dialog.close()
  }, [])
  return (
    <dialog ref={element} aria-label={label} onClose={onClose} {...rest}>
      {children}
    </dialog>
  )
}
