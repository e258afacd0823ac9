/** A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */

import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

interface DialogProps {
  label: string
  class?: string
  onClose: () => void
  /** Is called on Escape. The dialog stays open if it returns false. */
  mayClose?: () => boolean
  children: ComponentChildren
}

/** Is open while it is rendered. */
export function Dialog({ label, onClose, mayClose, children, ...rest }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = element.current!
    dialog.showModal()
    // Closing returns the focus to where it was.
    return () => dialog.close()
  }, [])
  const guard = (event: Event) => mayClose?.() === false && event.preventDefault()
  // A browser lets a page prevent only the first of two cancel events, such as Back on a phone.
  const reopenOrClose = () => {
    if (!element.current?.isConnected) return
    if (mayClose?.() === false) element.current.showModal()
    else onClose()
  }
  return (
    <dialog
      ref={element}
      aria-label={label}
      onClose={reopenOrClose}
      onCancel={guard}
      onKeyDown={(event) => event.key === 'Escape' && guard(event)}
      {...rest}
    >
      {children}
    </dialog>
  )
}
